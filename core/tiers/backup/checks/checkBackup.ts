import type { Problem } from "../../../config/problems.ts";
import { type PartialStackFile, hasKey, sortedEntries } from "../../../config/schema/draft.ts";
import { quote } from "../../../config/schema/messages.ts";
import { checkSshPrivateKey, checkSshLoginSettings } from "../../../hosts/checks/login.ts";

const MIN_BACKUP_PASSWORD_LENGTH = 20;
const BACKUP_INTERVAL_HOURS = [1, 2, 3, 4, 6, 8, 12, 24];

const SSH_SETTING_HINTS = {
  host: "the host name or IPv4 address of the backup host",
  user: "the user name on the backup host",
  hostKey: "the public SSH host key of the backup host, `ssh-ed25519 AAAA…`",
  privateKey:
    "the private SSH key for the backup host: `pulumi config set --secret --path ha-cluster:backup.privateKey <FILE`",
};

export function* checkBackup(draft: PartialStackFile): Generator<Problem> {
  const { backup, stores } = draft;
  for (const [name, keys] of "backup" in draft ? [] : sortedEntries(stores))
    if (keys && "backup" in keys && keys.backup === true)
      yield {
        path: `stores.${name}.backup`,
        cause: "enables backups, but no backup destination is configured",
        hint: "add `ha-cluster:backup` (see docs/backups.md), or remove this key",
      };
  if (!backup) return;
  const { host, path, password, everyHours } = backup;
  yield* hasKey(backup, "s3") ? checkS3Destination(backup) : checkBackupDestination(backup);
  yield* checkSshLoginSettings(
    "backup",
    backup,
    "use the account that the database servers log in to on the backup host; it does not need sudo",
  );
  yield* checkSshPrivateKey(["backup", "privateKey"], backup.privateKey);
  if (host?.includes(":"))
    yield {
      path: "backup.host",
      cause: `${quote(host)} contains a colon, but the database servers only have IPv4`,
      hint: "use an IPv4 address or a host name, and set the port in `backup.port`",
    };
  // The path is interpreted by the shell on the backup host.
  if (path !== undefined && !/^[\w/][\w./-]*$/.test(path))
    yield {
      path: "backup.path",
      cause: `${quote(path)} may contain only letters, digits and \`_ . / -\`, and must not start with a dot or a hyphen`,
      hint: "use a path such as /srv/backups/acme, or backups/acme for a folder in the home directory of `backup.user`",
    };
  if (
    typeof password === "string" &&
    (password.trim().length < MIN_BACKUP_PASSWORD_LENGTH || password.trim().includes("\n"))
  )
    yield {
      path: "backup.password",
      cause: `must be a single line of at least ${MIN_BACKUP_PASSWORD_LENGTH} characters, because anyone with a copy of the backups can guess passwords offline`,
      hint: "run `openssl rand -base64 24 | pulumi config set --secret --path ha-cluster:backup.password`, and copy it to your password manager with `pulumi config get`",
    };
  if (everyHours !== undefined && !BACKUP_INTERVAL_HOURS.includes(everyHours))
    yield {
      path: "backup.everyHours",
      cause: `${everyHours} is not a divisor of 24 hours`,
      hint: `use one of ${BACKUP_INTERVAL_HOURS.join(", ")}`,
    };
  if (backup.appendOnly === true && backup.keepDays !== undefined)
    yield {
      path: "backup.keepDays",
      cause: "has no effect with `appendOnly`, because the servers cannot delete backups",
      hint: "remove it, and prune old backups on the backup host (see docs/backups.md)",
    };
}

function* checkS3Destination(backup: PartialStackFile["backup"] & {}): Generator<Problem> {
  const sshKeys = [
    ...Object.keys(SSH_SETTING_HINTS).filter((key) => key in backup),
    ...((backup.port ?? 22) === 22 ? [] : ["port"]),
    ...(backup.appendOnly === true ? ["appendOnly"] : []),
  ];
  for (const key of sshKeys)
    yield {
      path: `backup.${key}`,
      cause: "applies only to backups over SSH, but `backup.s3` is set",
      hint: "remove this key, or remove `backup.s3`",
    };
  const { secretAccessKey, caCertificate } = backup.s3 ?? {};
  if (typeof secretAccessKey === "string" && !/^[^\s"']+$/.test(secretAccessKey.trim()))
    yield {
      path: "backup.s3.secretAccessKey",
      cause: "is empty, or contains a space, a quote or a line break",
      hint: "set it again with `pulumi config set --secret --path ha-cluster:backup.s3.secretAccessKey`",
    };
  if (
    caCertificate !== undefined &&
    (!caCertificate.includes("BEGIN CERTIFICATE") || caCertificate.includes("PRIVATE KEY"))
  )
    yield {
      path: "backup.s3.caCertificate",
      cause: "must be a certificate in PEM format, without a private key",
      hint: "set it with `pulumi config set --plaintext --path ha-cluster:backup.s3.caCertificate <ca.pem`",
    };
}

/**
 * Checks that the backup destination is either an SSH host with all four SSH settings, or a mounted folder with none.
 */
function* checkBackupDestination(backup: PartialStackFile["backup"] & {}): Generator<Problem> {
  const keys = Object.keys(SSH_SETTING_HINTS) as (keyof typeof SSH_SETTING_HINTS)[];
  const missing = keys.filter((key) => !hasKey(backup, key));
  if (missing.length < keys.length) {
    for (const key of missing)
      yield {
        path: `backup.${key}`,
        cause: "is missing; it is required for backups over SSH, and another SSH setting of `backup` is set",
        hint: `set it to ${SSH_SETTING_HINTS[key]}`,
      };
    return;
  }
  const sshHint = "or set `host`, `user`, `hostKey` and `privateKey` to back up over SSH (see docs/backups.md)";
  if (backup.path?.startsWith("/") === false)
    yield {
      path: "backup.path",
      cause: `${quote(backup.path)} must be an absolute path: without \`host\`, it names a folder that is mounted on the servers`,
      hint: `use a path such as /mnt/backups/acme, ${sshHint}`,
    };
  if (/^\/+(usr|etc|boot|dev|tmp|var\/tmp)(\/|$)/.test(backup.path ?? ""))
    yield {
      path: "backup.path",
      cause: `${quote(backup.path!)} is in a directory that the backup service is not allowed to write to`,
      hint: "mount the backup folder under /mnt or /srv",
    };
  for (const [key, defaultValue] of [
    ["port", 22],
    ["appendOnly", false],
  ] as const)
    if ((backup[key] ?? defaultValue) !== defaultValue)
      yield {
        path: `backup.${key}`,
        cause: "has no effect when backups go to a mounted folder",
        hint: `remove it, ${sshHint}`,
      };
}
