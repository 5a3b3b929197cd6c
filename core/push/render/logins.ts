import type { Plan } from "../../plan/plan.ts";
import { type ConfigFile, file } from "../../base/file.ts";

/**
 * The sshd drop-in that enables the operators' keys. Its name sorts early, because sshd uses the first value it reads
 * and cloud images ship their own files (`50-cloud-init.conf`).
 */
const SSHD_KEYS_CONFIG_FILE = "/etc/ssh/sshd_config.d/10-ha-cluster.conf";

/**
 * Installs the operators' SSH keys in a separate root-owned file. The user's `authorized_keys`, which holds
 * ha-cluster's own key, is never modified. The file is outside /etc/ha-cluster, because sshd reads it as the login
 * user, who may have no access there.
 */
export function renderOperatorSshKeyFiles({
  sshUser,
  authorizedKeys,
}: Pick<Plan, "sshUser" | "authorizedKeys">): ConfigFile[] {
  if (authorizedKeys.length === 0) return [];
  return [
    file(
      SSHD_KEYS_CONFIG_FILE,
      "AuthorizedKeysFile .ssh/authorized_keys .ssh/authorized_keys2 /etc/ssh/authorized_keys.%u\n",
    ),
    file(`/etc/ssh/authorized_keys.${sshUser}`, authorizedKeys.map(({ name, key }) => `${key} ${name}\n`).join("")),
  ];
}

/**
 * Keeps SSH available for deployments during a connection flood. sshd drops unauthenticated connections at random above
 * the first number of MaxStartups (10 by default), so one source (an IPv4 address or an IPv6 /64) is limited to fewer
 * than that. The per-source limit is still far above what `ha-cluster verify` opens through one load balancer in a
 * large cluster.
 */
export const SSHD_LIMITS_FILE = file(
  "/etc/ssh/sshd_config.d/11-ha-cluster-limits.conf",
  `MaxStartups 300:30:600
PerSourceMaxStartups 100
PerSourceNetBlockSize 32:64
LoginGraceTime 60
# Only public key authentication is allowed.
PasswordAuthentication no
KbdInteractiveAuthentication no
X11Forwarding no
`,
);
