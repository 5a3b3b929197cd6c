import { registerFullBackupSuite } from "./fullSuite.ts";

registerFullBackupSuite("galera");
