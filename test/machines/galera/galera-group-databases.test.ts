import { registerGroupDatabaseTests } from "../backups/registerGroupDatabaseTests.ts";

registerGroupDatabaseTests("galera");
