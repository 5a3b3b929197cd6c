import { after } from "node:test";
import { removeLeftovers } from "../harness/leftovers.ts";
import { testUpgradeFrom } from "./testUpgradeFrom.ts";

after(() => removeLeftovers());

testUpgradeFrom("a8e81376", {});
