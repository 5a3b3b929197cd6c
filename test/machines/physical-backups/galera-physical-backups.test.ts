import { registerPhysicalBackupSuite } from "../backups/physicalSuite";

registerPhysicalBackupSuite("galera");
