import { registerSingleServerBackupTests } from "../backups/singleServerSuite.ts";

registerSingleServerBackupTests("postgresql");
