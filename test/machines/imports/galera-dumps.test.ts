import { registerDumpSuite } from "../backups/dumpSuite.ts";
import { registerS3Tests } from "../backups/s3.ts";

registerS3Tests(registerDumpSuite("galera"));
