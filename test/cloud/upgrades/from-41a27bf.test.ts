import { after } from "node:test";
import { removeLeftovers } from "../harness/leftovers.ts";
import { testUpgradeFrom } from "./testUpgradeFrom.ts";

after(() => removeLeftovers());

testUpgradeFrom("41a27bf", { summary: /dc1 +app-dc1-1: .*; the application restarts\n/ });
