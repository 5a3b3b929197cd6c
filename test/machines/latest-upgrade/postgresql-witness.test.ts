import { WITH_WITNESS } from "../../support/specs";
import { testMoveToTls } from "./testMoveToTls";

testMoveToTls("postgresql", "debian-12", WITH_WITNESS);
