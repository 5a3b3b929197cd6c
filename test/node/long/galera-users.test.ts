import { users } from "../backups/users";

users("galera");
