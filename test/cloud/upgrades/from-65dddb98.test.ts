import { after } from "node:test";
import { removeLeftovers } from "../harness/leftovers.ts";
import { testUpgradeFrom } from "./testUpgradeFrom.ts";

after(() => removeLeftovers());

testUpgradeFrom("65dddb98", { summary: /scripts: 3 of 3 servers .* nothing restarts/ });
