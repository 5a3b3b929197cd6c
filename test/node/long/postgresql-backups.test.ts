import { whole } from "../backups/whole";

whole("postgresql");
