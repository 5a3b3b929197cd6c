import { hash } from "node:crypto";
import { SERVER_SCRIPTS_DIR, type ConfigFile, file, secretFile } from "../../base/file.ts";
import { renderSystemdSandbox } from "../../base/confinement.ts";
import type { Backup, BackupSecrets } from "./backup.ts";

/** The path of the backup settings file. A server takes part in backups if it has this file. */
export const BACKUP_SETTINGS_FILE = "/etc/ha-cluster/backup";

/**
 * The path of the private SSH key for the backup host. A server does not delete the key while the backup settings file
 * references this path; see `is_referenced` in core/push/server/files.sh.
 */
const BACKUP_KEY_FILE = "/etc/ha-cluster/secrets/backup-key";

/** The path of the S3 access key. Like the SSH key, it is kept while the backup settings file references it. */
const BACKUP_S3_KEY_FILE = "/etc/ha-cluster/secrets/backup-s3";

/**
 * The systemd timer and service for backups. The service checks in the restic repository whether a backup is due, so a
 * failed backup is retried, and any node can substitute for one that is down. The test restore of a data store enters
 * the network namespace of its scratch instance. The backup service starts the repository check when that is due.
 */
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
ExecStart=${SERVER_SCRIPTS_DIR}/backup.sh due
TimeoutStartSec=20h
${renderSystemdSandbox({ RestrictNamespaces: "net" })}`,
  ),
  file(
    "/etc/systemd/system/ha-cluster-backup-check.service",
    `[Unit]
Description=Check of the backup repository

[Service]
ExecStart=-${SERVER_SCRIPTS_DIR}/backup.sh check-repository
${renderSystemdSandbox()}`,
  ),
];

/** Watches the transaction log between and during backups. A run may fail while the database restarts. */
const LOG_WATCH_UNITS = [
  file(
    "/etc/systemd/system/ha-cluster-backup-logs.timer",
    `[Unit]
Description=Check of the transaction log archive

[Timer]
OnCalendar=minutely

[Install]
WantedBy=timers.target
`,
  ),
  file(
    "/etc/systemd/system/ha-cluster-backup-logs.service",
    `[Unit]
Description=Check of the transaction log archive

[Service]
Type=oneshot
ExecStart=-${SERVER_SCRIPTS_DIR}/backup.sh watch
TimeoutStartSec=6h
SyslogLevel=notice
LogLevelMax=notice
${renderSystemdSandbox()}`,
  ),
];

/** Renders a database server's backup settings and units. `name` is the cluster's name. */
export function renderBackupConfigFiles(cluster: { backup?: Backup; engine: string; name: string }): ConfigFile[] {
  const { backup, engine, name } = cluster;
  if (!backup) return [];
  const { ssh, s3 } = backup;
  const s3Settings = Object.entries({
    S3_URL: s3?.url,
    S3_KEY: s3 && BACKUP_S3_KEY_FILE,
    S3_REGION: s3?.region,
    S3_PRIVATE_CA: s3?.caCertificate && "yes",
  }).flatMap(([key, value]) => (value === undefined ? [] : `${key}=${value}\n`));
  const facts = `ENGINE=${engine}
CLUSTER=${name}
${ssh ? `HOST=${ssh.host}\nPORT=${ssh.port}\nUSER=${ssh.user}\nKEY=${BACKUP_KEY_FILE}\n` : ""}FOLDER=${backup.path}
PLACE=${destinationFingerprint(backup)}
${renderScheduleSettings(backup)}${backup.logDays > 0 ? `LOG_DAYS=${backup.logDays}\n` : ""}${backup.method === "physical" ? "METHOD=physical\n" : ""}`;
  return [
    file(BACKUP_SETTINGS_FILE, facts + s3Settings.join("")),
    ...(ssh ? [file(`${BACKUP_SETTINGS_FILE}-host-key`, `backup ${ssh.hostKey}\n`)] : []),
    ...(s3?.caCertificate ? [file(`${BACKUP_SETTINGS_FILE}-ca.pem`, s3.caCertificate)] : []),
    ...BACKUP_UNITS,
    ...(backup.logDays > 0 ? LOG_WATCH_UNITS : []),
  ];
}

/** Renders the settings that say when backups are taken, tested and removed. */
export function renderScheduleSettings({ appendOnly, hour, everyHours, keepDays, testEveryDays }: Backup): string {
  return `APPEND_ONLY=${String(appendOnly)}
HOUR=${hour}
EVERY_HOURS=${everyHours}
KEEP_DAYS=${keepDays}
${testEveryDays === undefined ? "" : `TEST_DAYS=${testEveryDays}\n`}`;
}

export function renderBackupSecretFiles(backup: Backup, { password, privateKey, s3 }: BackupSecrets): ConfigFile[] {
  return [
    ...(backup.ssh ? [secretFile(BACKUP_KEY_FILE, `${privateKey.trimEnd()}\n`)] : []),
    ...(s3
      ? [secretFile(BACKUP_S3_KEY_FILE, `ACCESS_KEY_ID=${s3.accessKeyId}\nSECRET_ACCESS_KEY=${s3.secretAccessKey}\n`)]
      : []),
    secretFile("/etc/ha-cluster/secrets/backup-password", `PASSWORD=${password}\n`),
    secretFile("/etc/ha-cluster/secrets/backup-place", `PLACE=${destinationFingerprint(backup)}\n`),
  ];
}

/**
 * Hashes the backup destination. Backup settings and secrets are uploaded separately, and a server tests the
 * destination only once both contain the same hash.
 */
function destinationFingerprint({ ssh, s3, path, appendOnly }: Backup): string {
  const all = JSON.stringify([
    ssh?.host,
    ssh?.port,
    ssh?.user,
    ssh?.hostKey,
    path,
    appendOnly,
    ...(s3 ? [s3.url, s3.region, s3.caCertificate] : []),
  ]);
  return hash("sha256", all).slice(0, 12);
}
