import { registerPointInTimeTests } from "../backups/pointInTime.ts";

registerPointInTimeTests("galera");
