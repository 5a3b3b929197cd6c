import { WITH_WITNESS } from "../../support/specs.ts";
import { testMoveToTls } from "./testMoveToTls.ts";

testMoveToTls("postgresql", "debian-12", WITH_WITNESS);
