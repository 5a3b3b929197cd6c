import { randomBytes } from "node:crypto";
import { homedir } from "node:os";
import { join } from "node:path";
import { exec } from "../../clients/process/exec.ts";
import { quoteIfNeeded } from "../../core/base/shell.ts";
import { NONE } from "../../core/config/dataProtection.ts";
import { keyPairFromSeed, SEED_BYTES } from "../../core/secrets/openssh.ts";
import { UsageError } from "../subcommand.ts";

/** The options of `ha-cluster init` for backups and alerts. */
export interface ProtectionChoices {
  backup?: string;
  alerts?: string;
}

/** What a new stack needs for those choices. Keys are paths such as `backup.host`. */
export interface Protection {
  settings: Record<string, unknown>;
  secrets: Record<string, string>;
  /** The commands that are left to the operator. */
  steps: string[];
}

export const BACKUP_FORMS = `sftp://USER@HOST/PATH, s3://ENDPOINT/BUCKET/PATH or ${NONE}`;

/** The keys that each receiver needs, and whether they are secret. */
const RECEIVER_KEYS: Record<string, Record<string, boolean>> = {
  email: { "email.to[0]": false, "email.from": false, "email.host": false },
  ...Object.fromEntries(["slack", "discord", "teams", "webhook", "pagerduty"].map((name) => [name, { [name]: true }])),
  telegram: { "telegram.chatId": false, "telegram.token": true },
  pushover: { "pushover.token": true, "pushover.userKey": true },
};

export const ALERT_FORMS = `${Object.keys(RECEIVER_KEYS).join(", ")} or ${NONE}`;

const formatSetCommand = (path: string, isSecret: boolean): string =>
  `pulumi config set ${isSecret ? "--secret " : ""}--path 'ha-cluster:${path}'`;

/**
 * Turns the choices into stack file keys, and generates their secrets in memory, so that no file holds them.
 *
 * @param ask prompts for a choice that was not given. An empty answer leaves it for later
 */
export async function chooseProtection(
  choices: ProtectionChoices,
  ask: (question: string) => Promise<string>,
): Promise<Protection> {
  const backup = await configureBackups(
    choices.backup ?? (await ask(`Where should backups go? Enter ${BACKUP_FORMS}, or nothing to decide later: `)),
  );
  const alerts = configureAlerts(
    choices.alerts ?? (await ask(`How should alerts reach you? Enter ${ALERT_FORMS}, or nothing to decide later: `)),
  );
  return {
    settings: { ...backup.settings, ...alerts.settings },
    secrets: backup.secrets ?? {},
    steps: [...(backup.steps ?? []), ...(alerts.steps ?? [])],
  };
}

async function configureBackups(destination: string): Promise<Partial<Protection>> {
  if (destination === "") return {};
  if (destination === NONE) return { settings: { backup: NONE } };
  const url = URL.parse(destination);
  const [, bucket, folder] = /^\/([^/]+)\/(.+)/.exec(url?.pathname ?? "") ?? [];
  const secrets = { "backup.password": randomBytes(24).toString("base64") };
  const keepPassword = "pulumi config get --path ha-cluster:backup.password  # copy it to your password manager";
  if (url?.protocol === "s3:" && url.username === "" && folder !== undefined)
    return {
      settings: { backup: { s3: { endpoint: `https://${url.host}`, bucket }, path: folder } },
      secrets,
      steps: [
        formatSetCommand("backup.s3.accessKeyId", false),
        formatSetCommand("backup.s3.secretAccessKey", true),
        keepPassword,
      ],
    };
  // The message omits the value, which might contain a password.
  if (url?.protocol !== "sftp:" || url.username === "" || url.password !== "" || url.pathname.length < 2)
    throw new UsageError(`the backup destination must be ${BACKUP_FORMS}, without a password`);
  const { username: user, hostname: host, pathname: path } = url;
  const port = Number(url.port || 22);
  const account = quoteIfNeeded(user);
  const key = keyPairFromSeed("ed25519", randomBytes(SEED_BYTES.ed25519), randomBytes(4), "ha-cluster-backup");
  return {
    settings: {
      backup: { host, ...(port !== 22 && { port }), user, hostKey: await readKnownHostKey(host, port), path },
    },
    secrets: { ...secrets, "backup.privateKey": key.privateKey },
    steps: [
      `# on ${host}, whose host key was copied from your known_hosts, create the account and the folder if they are missing:`,
      `#   useradd -m -p '*' ${account} && install -d -o ${account} -m 0700 /home/${account}/.ssh ${quoteIfNeeded(path)}`,
      `# add this line to ~${user}/.ssh/authorized_keys on ${host}: restrict,command="internal-sftp" ${key.publicKey}`,
      keepPassword,
    ],
  };
}

/** Reads the key that the operator has already accepted, because one from the network could be anybody's. */
async function readKnownHostKey(host: string, port: number): Promise<string> {
  const name = port === 22 ? host : `[${host}]:${port}`;
  const { stdout } = await exec("ssh-keygen", ["-F", name, "-f", join(homedir(), ".ssh", "known_hosts")]);
  const key = /^[^#@\s]+ (\S+ \S+)/m.exec(stdout)?.[1];
  if (key === undefined)
    throw new UsageError(
      `~/.ssh/known_hosts has no key for the backup host. Connect once with: ssh -p ${port} ${host}`,
    );
  return key;
}

function configureAlerts(receiver: string): Partial<Protection> {
  if (receiver === "") return {};
  if (receiver === NONE) return { settings: { "monitoring.alerts": NONE } };
  if (!Object.hasOwn(RECEIVER_KEYS, receiver)) throw new UsageError(`the alert receiver must be ${ALERT_FORMS}`);
  const keys = Object.entries(RECEIVER_KEYS[receiver]!);
  return { steps: keys.map(([key, isSecret]) => formatSetCommand(`monitoring.alerts.${key}`, isSecret)) };
}
