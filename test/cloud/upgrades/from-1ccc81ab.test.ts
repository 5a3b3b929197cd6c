import { after } from "node:test";
import { removeLeftovers } from "../harness/leftovers";
import { testUpgradeFrom } from "./testUpgradeFrom";

after(() => removeLeftovers());

testUpgradeFrom("1ccc81ab", { summary: /database scripts: 3 of 3 servers .* nothing restarts/ });
