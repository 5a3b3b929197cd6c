import { firstProblemPerPath, type Problem } from "../../config/problems.ts";
import { formatKeyPath } from "../../config/schema/messages.ts";
import type { Bind } from "../../tiers/balancer/plan/haproxy.ts";
import type { Plan, PlannedAppServer } from "../../plan/plan.ts";
import type { Deployed } from "../../state/deployed.ts";
import { checkServerRuntimes } from "../../diff/checks/identity.ts";

/**
 * Refuses changes to the runtime, address, port or ID of an existing host that runs an application. The load balancers
 * would keep using the old address and port.
 */
export function checkHostChanges({ appServers }: Plan, { configs }: Deployed): Problem[] {
  const listeners = new Map(Object.entries(configs).map(([id, config]) => [id, config.appEndpoints.listener]));
  const served = appServers.filter(({ id }) => listeners.get(id) !== undefined);
  return [
    ...checkServerRuntimes(served, configs),
    ...served.flatMap((node) => checkListenAddress(node, listeners.get(node.id)!)),
    ...appServers.filter((node) => !served.includes(node)).flatMap((node) => checkHostIdChange(node, listeners)),
  ];
}

/** Refuses to switch deployed load balancers between generated files and the operator's own files. */
export function checkOwnConfigUnchanged({ loadBalancers }: Plan, { configs }: Pick<Deployed, "configs">): Problem[] {
  const isSwitching = loadBalancers.some(
    ({ id, ownConfig }) => configs[id]?.usesOwnConfig === (ownConfig === undefined),
  );
  if (!isSwitching) return [];
  return [
    {
      path: "ownConfig",
      cause: "cannot be added or removed while ha-cluster manages the hosts",
      hint: "undo this change, set `mayDestroy`, and run `pulumi up` and `pulumi destroy`, which restores the hosts' original files. Then make the change",
    },
  ];
}

/** Refuses HAProxy ports outside `ownConfig.ipv6Ports` when a host gets its IPv6 address or its first IPv6 VIP. */
export function checkFirstIpv6Ports({ loadBalancers }: Plan, { configs }: Pick<Deployed, "configs">): Problem[] {
  const hasIpv6 = (all: readonly { address: string }[]): boolean => all.some(({ address }) => address.includes(":"));
  const problems = loadBalancers.flatMap(({ id, ownConfig, configureIpv6 }) => {
    const { vips = [], addresses = [] } = configs[id] ?? {};
    if (!ownConfig || hasIpv6(vips)) return [];
    return hasIpv6(ownConfig.vips) || (configureIpv6 && !hasIpv6(addresses)) ? ownConfig.unlistedPorts : [];
  });
  return firstProblemPerPath(problems);
}

function checkListenAddress({ group, hostname, internal, port }: PlannedAppServer, previous: Bind): Problem[] {
  return [
    ...(previous.address === internal
      ? []
      : [
          {
            path: formatKeyPath(["appServers", group, "hosts", hostname, "internal"]),
            cause: `is ${internal}, but the load balancers connect to ${hostname} at ${previous.address} and would no longer reach it`,
            hint: `remove ${hostname} from the group and run \`pulumi up\`, then add it with its new address`,
          },
        ]),
    ...(previous.port === port
      ? []
      : [
          {
            path: formatKeyPath(["appServers", group, "port"]),
            cause: `is ${port}, but the group's hosts listen on ${previous.port}; the load balancers would no longer reach any of them`,
            hint: `set it back to ${previous.port}. To change the port, remove some hosts from this group and run \`pulumi up\`, add them to a new group and run \`pulumi up\`, then use that group in \`services\``,
          },
        ]),
  ];
}

/**
 * Refuses a new server ID for an existing host. The run would start managing the host under the new ID, and then
 * restore the host's original configuration when it deletes the old ID.
 */
function checkHostIdChange(
  { id, group, hostname, internal }: PlannedAppServer,
  listeners: Map<string, Bind | undefined>,
): Problem[] {
  const [oldId] = [...listeners].find(([, place]) => place?.address === internal) ?? [];
  if (oldId === undefined) return [];
  const oldPrefix = oldId.endsWith(`-${hostname}`) ? oldId.slice(0, -hostname.length - 1) : undefined;
  return [
    {
      path: formatKeyPath(["appServers", group, "hosts", hostname]),
      cause: `is deployed as ${oldId} and would become ${id}, so the same run would start managing the host and then restore its original configuration`,
      hint: `${
        oldPrefix === undefined
          ? ""
          : `if you renamed the group, add \`${formatKeyPath(["appServers", group, "serversNamed"])}: ${oldPrefix}\`. Otherwise, `
      }remove the host and run \`pulumi up\`, then add the host to this group`,
    },
  ];
}
