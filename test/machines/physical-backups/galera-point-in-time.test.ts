import { registerPointInTimeTests } from "../backups/pointInTime";

registerPointInTimeTests("galera");
