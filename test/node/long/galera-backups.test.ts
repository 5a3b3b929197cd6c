import { registerFullBackupSuite } from "../backups/fullSuite";

registerFullBackupSuite("galera");
