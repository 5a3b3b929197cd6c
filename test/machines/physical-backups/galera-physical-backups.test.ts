import { registerPhysicalBackupSuite } from "../backups/physicalSuite.ts";

registerPhysicalBackupSuite("galera");
