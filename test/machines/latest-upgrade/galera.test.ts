import { testMoveToTls } from "./testMoveToTls";

testMoveToTls("galera", "debian-13");
