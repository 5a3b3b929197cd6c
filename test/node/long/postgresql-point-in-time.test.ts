import { moments } from "../backups/pointInTime";

moments("postgresql");
