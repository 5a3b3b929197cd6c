import { moments } from "../backups/moments";

moments("postgresql");
