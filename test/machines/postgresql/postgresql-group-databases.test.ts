import { registerGroupDatabaseTests } from "../backups/registerGroupDatabaseTests";

registerGroupDatabaseTests("postgresql");
