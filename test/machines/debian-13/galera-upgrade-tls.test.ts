import { testGaleraUpgrade } from "./testGaleraUpgrade";

testGaleraUpgrade("used");
