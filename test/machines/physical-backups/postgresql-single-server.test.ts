import { registerSingleServerBackupTests } from "../backups/singleServerSuite";

registerSingleServerBackupTests("postgresql");
