import { after } from "node:test";
import { removeLeftovers } from "../harness/leftovers";
import { testUpgradeFrom } from "./testUpgradeFrom";

after(() => removeLeftovers());

testUpgradeFrom("65dddb98", { summary: /scripts: 3 of 3 servers .* nothing restarts/ });
