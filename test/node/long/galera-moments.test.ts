import { moments } from "../backups/moments";

moments("galera");
