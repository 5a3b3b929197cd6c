import { createHash } from "node:crypto";
import { SCRIPTS, type ConfigFile, file, secretFile } from "../../base/file";
import { confined } from "../../base/confinement";
import type { Backup, BackupSecrets } from "./backup";

/** A server that has it takes part in backups. */
export const BACKUP_FACTS = "/etc/ha-cluster/backup";

/** The facts name it, so that it stays on a server for as long as they want it; see `leaving` in core/scripts/push/files.sh. */
const KEY = "/etc/ha-cluster/secrets/backup-key";

/** It asks the repository whether one is due: so one that failed is tried again, and another node goes on for one that is away. */
export const BACKUP_UNITS = [
  file(
    "/etc/systemd/system/ha-cluster-backup.timer",
    `[Unit]
Description=Backup of the database, when one is due

[Timer]
OnCalendar=*:0/10

[Install]
WantedBy=timers.target
`,
  ),
  file(
    "/etc/systemd/system/ha-cluster-backup.service",
    `[Unit]
Description=Backup of the database, when one is due

[Service]
Type=oneshot
ExecStart=${SCRIPTS}/backup.sh due
TimeoutStartSec=20h
${confined()}`,
  ),
];

/** @param engine of the databases, or a store's name @param name of the cluster @param makes whether it makes a repository where there is none */
export function backupFiles(
  { backup, engine, name }: { backup?: Backup; engine: string; name: string },
  makes = true,
): ConfigFile[] {
  if (!backup) return [];
  const { ssh } = backup;
  const facts = `ENGINE=${engine}
CLUSTER=${name}
${ssh ? `HOST=${ssh.host}\nPORT=${ssh.port}\nUSER=${ssh.user}\nKEY=${KEY}\n` : ""}FOLDER=${backup.path}
APPEND_ONLY=${String(backup.appendOnly)}
PLACE=${placeOf(backup)}
HOUR=${backup.hour}
EVERY_HOURS=${backup.everyHours}
KEEP_DAYS=${backup.keepDays}
${backup.logDays > 0 ? `LOG_DAYS=${backup.logDays}\n` : ""}${makes ? "" : "MAKES=no\n"}`;
  return [
    file(BACKUP_FACTS, facts),
    ...(ssh ? [file(`${BACKUP_FACTS}-host-key`, `backup ${ssh.hostKey}\n`)] : []),
    ...BACKUP_UNITS,
  ];
}

export function backupSecretFiles(backup: Backup, { password, privateKey }: BackupSecrets): ConfigFile[] {
  return [
    ...(backup.ssh ? [secretFile(KEY, `${privateKey.trimEnd()}\n`)] : []),
    secretFile("/etc/ha-cluster/secrets/backup-password", `PASSWORD=${password}\n`),
    secretFile("/etc/ha-cluster/secrets/backup-place", `PLACE=${placeOf(backup)}\n`),
  ];
}

/** Files and secrets come by two pushes: by this a machine knows whether those that it has belong together, and can be tried. */
function placeOf({ ssh, path, appendOnly }: Backup): string {
  const all = JSON.stringify([ssh?.host, ssh?.port, ssh?.user, ssh?.hostKey, path, appendOnly]);
  return createHash("sha256").update(all).digest("hex").slice(0, 12);
}
