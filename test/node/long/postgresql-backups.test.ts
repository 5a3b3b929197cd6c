import { registerFullBackupSuite } from "../backups/fullSuite";

registerFullBackupSuite("postgresql");
