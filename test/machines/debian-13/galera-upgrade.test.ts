import { testGaleraUpgrade } from "./testGaleraUpgrade";

testGaleraUpgrade("none");
