import { registerDumpSuite } from "../backups/dumpSuite.ts";

registerDumpSuite("postgresql");
