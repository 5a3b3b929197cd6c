import { registerGroupDatabaseTests } from "../backups/registerGroupDatabaseTests.ts";

registerGroupDatabaseTests("postgresql");
