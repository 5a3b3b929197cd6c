import { users } from "../backups/users";

users("postgresql");
