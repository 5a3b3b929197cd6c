import { registerPointInTimeTests } from "../backups/pointInTime.ts";

registerPointInTimeTests("postgresql");
