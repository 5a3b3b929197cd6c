import { hkdfSync, scryptSync } from "node:crypto";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, secretFile, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { Plan } from "../../../plan/plan.ts";
import { type KeyPair, keyPairFromSeed } from "../../../secrets/openssh.ts";
import type { DatabaseCluster } from "../../database/cluster.ts";
import { STORES } from "../../store/stores.ts";
import type { BackupSecrets } from "../backup.ts";
import { BACKUP_SETTINGS_FILE, BACKUP_UNITS, renderScheduleSettings } from "../backupFiles.ts";
import { BACKUP_PROXY_PORT, STORAGE_BACKUP_NAME } from "../proxy.ts";

/** A server keeps each of these secrets for as long as one of its configuration files contains the path. */
const SECRET_PATHS = {
  hostKey: "/etc/ha-cluster/secrets/backup-proxy-host-key",
  authorizedKeys: "/etc/ha-cluster/secrets/backup-proxy-clients",
  clientKey: "/etc/ha-cluster/secrets/backup-proxy-key",
  knownHosts: "/etc/ha-cluster/secrets/backup-proxy-known-hosts",
};

const SSHD_CONFIG = file(
  "/etc/ha-cluster/restic-proxy.conf",
  `HostKey ${SECRET_PATHS.hostKey}
AuthorizedKeysFile ${SECRET_PATHS.authorizedKeys}
AuthenticationMethods publickey
AllowUsers root
PermitRootLogin forced-commands-only
DisableForwarding yes
LoginGraceTime 20
ClientAliveInterval 15
ClientAliveCountMax 20
# Without PAM, sshd refuses root if its password is locked.
UsePAM yes
`,
);

/** Replaces Debian's PAM configuration, whose login session would move the command out of the service. */
const PAM_CONFIG = file(
  "/etc/ha-cluster/restic-proxy.pam",
  "account required pam_permit.so\nsession required pam_permit.so\n",
);

const PROXY_UNITS = [
  file(
    "/etc/systemd/system/ha-cluster-restic-proxy.socket",
    `[Unit]
Description=Backup proxy for the stores and the shared storage

[Socket]
ListenStream=0.0.0.0:${BACKUP_PROXY_PORT}
Accept=yes
MaxConnectionsPerSource=8

[Install]
WantedBy=sockets.target
`,
  ),
  file(
    "/etc/systemd/system/ha-cluster-restic-proxy@.service",
    `[Unit]
Description=Backup proxy connection
CollectMode=inactive-or-failed

[Service]
ExecStartPre=+/bin/mkdir -p /run/sshd
ExecStart=-/usr/sbin/sshd -i -f ${SSHD_CONFIG.path}
StandardInput=socket
StandardError=journal
LogLevelMax=notice
BindReadOnlyPaths=${PAM_CONFIG.path}:/etc/pam.d/sshd
${renderSystemdSandbox({ SystemCallFilter: "@system-service chroot" })}`,
  ),
];

/** Renders a database server's backup proxy, if the firewall admits any client to it. */
export function renderBackupProxyFiles({ firewall }: Plan): ConfigFile[] {
  const hasClients = firewall.flows.database.some(({ port }) => port === BACKUP_PROXY_PORT);
  return hasClients ? [SSHD_CONFIG, PAM_CONFIG, ...PROXY_UNITS] : [];
}

/** Authorizes every kind of client, so that adding a store changes no secret on the database servers. */
export function renderBackupProxySecretFiles(secrets: BackupSecrets): ConfigFile[] {
  const clients = [...Object.keys(STORES), STORAGE_BACKUP_NAME].map(
    (name) =>
      `command="${SERVER_SCRIPTS_DIR}/backup.sh proxy ${name}",restrict ${deriveKey(secrets, `client ${name}`).publicKey}\n`,
  );
  return [
    secretFile(SECRET_PATHS.hostKey, deriveKey(secrets, "host").privateKey),
    secretFile(SECRET_PATHS.authorizedKeys, clients.join("")),
  ];
}

/** Renders the backup settings and units of a server of the store, or the shared storage, called `name`. */
export function renderBackupClientFiles({ backup, nodes, name: cluster }: DatabaseCluster, name: string): ConfigFile[] {
  // The first node is usually the writer, and the last takes the databases' backups.
  const proxies = [...nodes.slice(1), nodes[0]!].map(({ address }) => address);
  const settings = `ENGINE=${name}
CLUSTER=${cluster}
PROXIES="${proxies.join(" ")}"
PORT=${BACKUP_PROXY_PORT}
KEY=${SECRET_PATHS.clientKey}
KNOWN_HOSTS=${SECRET_PATHS.knownHosts}
${renderScheduleSettings(backup!)}`;
  return [file(BACKUP_SETTINGS_FILE, settings), ...BACKUP_UNITS];
}

export function renderBackupClientSecretFiles(secrets: BackupSecrets, name: string): ConfigFile[] {
  return [
    secretFile(SECRET_PATHS.clientKey, deriveKey(secrets, `client ${name}`).privateKey),
    secretFile(SECRET_PATHS.knownHosts, `proxy ${deriveKey(secrets, "host").publicKey}\n`),
  ];
}

const stretchedPasswords = new Map<string, Buffer>();

/** Derives an SSH key from the backup password. scrypt keeps a client from testing guesses against its key quickly. */
function deriveKey({ password }: BackupSecrets, label: string): KeyPair {
  const stretched = stretchedPasswords.get(password) ?? scryptSync(password, "ha-cluster backup proxy", 32);
  stretchedPasswords.set(password, stretched);
  return keyPairFromSeed("ed25519", Buffer.from(hkdfSync("sha256", stretched, "", label, 32)), Buffer.alloc(4), "");
}
