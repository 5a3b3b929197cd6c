import { testMoveToTls } from "./testMoveToTls.ts";

testMoveToTls("postgresql", "debian-13");
