import { after } from "node:test";
import { deleteBackupHost } from "./harness/backupHost.ts";
import { testUpgradeFrom } from "./upgrades/testUpgradeFrom.ts";

// The tests that follow continue on this cluster. Their first `pulumi up` adds IPv6 and turns backups off.
testUpgradeFrom("4de125c0", { families: ["ipv4"] });
after(() => deleteBackupHost());
