import type { PoolConnection } from "../../../clients/ssh/sshPool.ts";
import type { Change } from "../../../core/diff/change.ts";
import { getInstalledHostKey } from "../../../core/hosts/diff/dedicatedHosts.ts";
import { type DedicatedHostsPlan, listMachines, type PlannedServer } from "../../../core/plan/plan.ts";
import { jumpHostDatacenterOf } from "../../../core/plan/servers.ts";
import type { DerivedSecrets } from "../../../core/secrets/derive.ts";
import type { DeployedServer } from "../../../core/state/deployed.ts";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../../../core/state/login.ts";

export interface HostLogin {
  id: string;
  name: string;
  role: string;
  connection: PoolConnection;
}

export interface PlannedHostLogin extends HostLogin {
  node: PlannedServer;
  /** Whether ha-cluster has yet to install anything on the host. */
  isUntouched: boolean;
}

/** Lists the planned hosts, each with the login that it accepts before this run changes anything. */
export function listHostLogins(plan: DedicatedHostsPlan, change: Change, keys: DerivedSecrets): PlannedHostLogin[] {
  const describe = (node: PlannedServer): PlannedHostLogin => {
    const { id, hostname: name, role } = node;
    const { fingerprint = "", isUntouched } = getInstalledHostKey(plan, change, id);
    const pair = [...change.kept, ...change.unfinished].find(({ planned }) => planned.id === id);
    const current = isUntouched ? undefined : pair?.current;
    const jump = plan.loadBalancers.find(({ datacenter }) => datacenter === jumpHostDatacenterOf(node))!;
    const connection = {
      ...(node.role === "host"
        ? { host: node.address }
        : node.role === "load-balancer"
          ? { host: current?.sshAddress ?? node.external.ipv4 }
          : { host: node.internal, proxy: describe(jump).connection }),
      ...deriveCredentials(id, current?.user ?? formatSshUserAndKeyVersions(plan), keys),
      ...(isUntouched && { firstBootFingerprint: fingerprint }),
    };
    return { id, name, role, node, connection, isUntouched };
  };
  return listMachines(plan).map(describe);
}

/** Lists the hosts that have received files, whether or not they are still in the plan. */
export function listDeployedHostLogins(servers: readonly DeployedServer[], keys: DerivedSecrets): HostLogin[] {
  const claimed = servers.filter(({ user }) => user !== undefined);
  const jump = claimed.find(({ role, sshAddress }) => role === "load-balancer" && sshAddress !== undefined);
  const connectTo = ({ id, user, sshAddress, addresses }: DeployedServer): PoolConnection => ({
    ...(sshAddress === undefined
      ? { host: addresses.internal![0]!, proxy: jump && connectTo(jump) }
      : { host: sshAddress }),
    ...deriveCredentials(id, user!, keys),
  });
  return claimed.map((each) => ({ id: each.id, name: each.hostname, role: each.role, connection: connectTo(each) }));
}

function deriveCredentials(id: string, login: string, keys: DerivedSecrets): Omit<PoolConnection, "host"> {
  const { user, sshKey, hostKeys } = parseSshUserAndKeyVersions(login);
  return { user, hostKey: keys.hostKey(id, hostKeys).publicKey, privateKey: keys.clientKey(sshKey).pkcs8 };
}
