import { whole } from "../backups/fullSuite";

whole("galera");
