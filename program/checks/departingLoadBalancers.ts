import { tryConnect } from "../../clients/tryConnect.ts";
import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import type { Change } from "../../core/diff/change.ts";
import { datacenterOf } from "../../core/diff/checks/departures.ts";
import type { Problem } from "../../core/config/problems.ts";
import { formatKeyPath } from "../../core/config/schema/messages.ts";

/** The TCP connect timeout, long enough for a lost packet to be retransmitted. */
const CONNECT_TIMEOUT_SECONDS = 8;

/** The result of connecting to the SSH port. `refused`: the server is up, but sshd is not. `none`: unreachable. */
type PortState = "open" | "refused" | "none";

/**
 * Checks the load balancers that are being removed. Finds those that are unreachable but not declared permanently lost
 * by the operator, and those that are declared lost but still running. Either could take the VIPs as soon as the others
 * drop it from their configuration.
 */
export async function checkDepartingLoadBalancers(
  { leaving, unreachable }: Pick<Change, "leaving" | "unreachable">,
  probe: (host: string) => Promise<PortState> = (host) => probeTcpPort(host, 22),
): Promise<Problem[]> {
  const problems = leaving.map(async ({ id, role, pushed, sshAddress: address, hostname }): Promise<Problem[]> => {
    if (role !== "load-balancer" || !pushed || address === undefined) return [];
    const portState = await probe(address);
    const datacenter = datacenterOf(id);
    const path = formatKeyPath(["datacenters", datacenter]);
    if (unreachable.includes(id))
      return portState === "none"
        ? []
        : [
            {
              path,
              cause: `is declared lost, but ${hostname} is running (${address}). It would take the VIPs once the other load balancers drop it`,
              hint: `remove ${id} from ${RUN_ENV_VARIABLES.lostServers}, or, if the load balancer is too broken to hand over the VIPs, first run \`openstack server stop ${hostname}\``,
            },
          ];
    if (portState === "open") return [];
    const names = leaving.filter((each) => each.role !== "app-server" && datacenterOf(each.id) === datacenter);
    return [
      {
        path,
        cause: `was removed from the stack file, but ${hostname} does not answer (${address}), so the datacenter's servers cannot be decommissioned`,
        hint: `restore SSH access to the load balancer. If the datacenter is permanently lost and the other databases are synced (\`ha-cluster verify\`), run \`${RUN_ENV_VARIABLES.lostServers}=${names.map((each) => each.id).join(",")} pulumi up\``,
      },
    ];
  });
  return (await Promise.all(problems)).flat();
}

export async function probeTcpPort(host: string, port: number): Promise<PortState> {
  const error = await tryConnect({ host, port }, CONNECT_TIMEOUT_SECONDS);
  return error === undefined ? "open" : error === "ECONNREFUSED" ? "refused" : "none";
}
