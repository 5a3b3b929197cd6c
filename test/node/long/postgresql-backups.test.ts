import { whole } from "../backups/fullSuite";

whole("postgresql");
