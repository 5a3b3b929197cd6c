import { registerSingleServerBackupTests } from "../backups/singleServerSuite";

registerSingleServerBackupTests("galera");
