import { testMoveToTls } from "./testMoveToTls";

testMoveToTls("postgresql", "debian-13");
