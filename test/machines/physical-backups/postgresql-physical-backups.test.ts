import { registerPhysicalBackupSuite } from "../backups/physicalSuite";

registerPhysicalBackupSuite("postgresql");
