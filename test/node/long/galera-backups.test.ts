import { whole } from "../backups/whole";

whole("galera");
