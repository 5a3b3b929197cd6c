import { registerGroupDatabaseTests } from "../backups/registerGroupDatabaseTests";

registerGroupDatabaseTests("galera");
