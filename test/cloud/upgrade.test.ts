import { testUpgradeFrom } from "./upgrades/testUpgradeFrom";

testUpgradeFrom("a8e81376");
