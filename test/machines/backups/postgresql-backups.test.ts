import { registerFullBackupSuite } from "./fullSuite.ts";

registerFullBackupSuite("postgresql");
