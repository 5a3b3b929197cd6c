import { WITH_WITNESS } from "../../support/specs.ts";
import { testMoveToTls } from "./testMoveToTls.ts";

testMoveToTls("galera", "debian-12", WITH_WITNESS);
