import type { PoolConnection } from "../../clients/ssh/sshPool";
import type { Change } from "../../core/diff/change";
import { getInstalledHostKey } from "../../core/diff/dedicatedHosts";
import { type DedicatedHostsPlan, listServers, type PlannedServer } from "../../core/plan/plan";
import { jumpHostDatacenterOf } from "../../core/plan/servers";
import type { DerivedSecrets } from "../../core/secrets/derive";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../../core/state/login";

export interface HostLogin {
  name: string;
  role: string;
  node: PlannedServer;
  connection: PoolConnection;
  /** Whether ha-cluster has yet to install anything on the host. */
  isUntouched: boolean;
}

/** Lists the planned hosts, each with the login that it accepts before this run changes anything. */
export function listHostLogins(plan: DedicatedHostsPlan, change: Change, keys: DerivedSecrets): HostLogin[] {
  const describe = (node: PlannedServer): HostLogin => {
    const { id, hostname: name, role } = node;
    const { fingerprint, isUntouched } = getInstalledHostKey(plan, change, id);
    const pair = isUntouched
      ? undefined
      : [...change.kept, ...change.unfinished].find(({ planned }) => planned.id === id);
    const { user, sshKey, hostKeys } = parseSshUserAndKeyVersions(
      pair?.current.user ?? formatSshUserAndKeyVersions(plan),
    );
    const jump = plan.loadBalancers.find(({ datacenter }) => datacenter === jumpHostDatacenterOf(node))!;
    const connection = {
      ...(node.role === "load-balancer"
        ? { host: pair?.current.sshAddress ?? node.external.ipv4 }
        : { host: node.internal, proxy: describe(jump).connection }),
      user,
      hostKey: keys.hostKey(id, hostKeys).publicKey,
      privateKey: keys.clientKey(sshKey).pkcs8,
      ...(isUntouched && { firstBootFingerprint: fingerprint }),
    };
    return { name, role, node, connection, isUntouched };
  };
  return listServers(plan).map(describe);
}
