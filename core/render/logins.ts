import type { Plan } from "../plan/plan";
import { type ConfigFile, file } from "../base/file";

/** The first setting that sshd reads is in force, and providers' images bring some of their own (`50-cloud-init.conf`). */
const SETTING = "/etc/ssh/sshd_config.d/10-ha-cluster.conf";

/**
 * Lets operators log in by their own keys, in a file of root's: what a user has in `authorized_keys`, the program's own key
 * among it, nobody touches. Not below /etc/ha-cluster, which may be closed to the user as whom sshd reads it.
 */
export function loginFiles({ sshUser, authorizedKeys }: Pick<Plan, "sshUser" | "authorizedKeys">): ConfigFile[] {
  if (authorizedKeys.length === 0) return [];
  return [
    file(SETTING, "AuthorizedKeysFile .ssh/authorized_keys .ssh/authorized_keys2 /etc/ssh/authorized_keys.%u\n"),
    file(`/etc/ssh/authorized_keys.${sshUser}`, authorizedKeys.map(({ name, key }) => `${key} ${name}\n`).join("")),
  ];
}

/**
 * Pushes get in while somebody holds sshd's door: connections that have not logged in yet are dropped at random from the first number of
 * MaxStartups on (10 by default), and nobody may have so many from one place, the /64 of an IPv6 address. The second is far above what a
 * `verify` of a large cluster opens at once by way of one load balancer.
 */
export const SSHD_LIMITS = file(
  "/etc/ssh/sshd_config.d/11-ha-cluster-limits.conf",
  `MaxStartups 300:30:600
PerSourceMaxStartups 100
PerSourceNetBlockSize 32:64
LoginGraceTime 60
# Everybody comes by a key.
PasswordAuthentication no
KbdInteractiveAuthentication no
X11Forwarding no
`,
);
