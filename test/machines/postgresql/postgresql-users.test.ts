import { registerDatabaseUserTests } from "../backups/users.ts";

registerDatabaseUserTests("postgresql");
