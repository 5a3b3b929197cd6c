import { moments } from "../backups/pointInTime";

moments("galera");
