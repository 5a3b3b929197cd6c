import { testMoveToTls } from "./testMoveToTls.ts";

testMoveToTls("galera", "debian-13");
