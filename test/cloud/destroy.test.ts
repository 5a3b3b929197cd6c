import { testDestroy } from "./upgrades/testDestroy";

testDestroy();
