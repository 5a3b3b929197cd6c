import { after } from "node:test";
import { removeLeftovers } from "../harness/leftovers";
import { testUpgradeFrom } from "./testUpgradeFrom";

after(() => removeLeftovers());

testUpgradeFrom("a8e81376", {});
