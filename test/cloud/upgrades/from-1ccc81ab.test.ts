import { after } from "node:test";
import { removeLeftovers } from "../harness/leftovers.ts";
import { testUpgradeFrom } from "./testUpgradeFrom.ts";

after(() => removeLeftovers());

testUpgradeFrom("1ccc81ab", { summary: /database scripts: 3 of 3 servers .* nothing restarts/ });
