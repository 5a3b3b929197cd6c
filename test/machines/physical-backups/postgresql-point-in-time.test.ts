import { registerPointInTimeTests } from "../backups/pointInTime";

registerPointInTimeTests("postgresql");
