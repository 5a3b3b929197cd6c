import { networkContainsIp, containsNetwork, parseIp } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import { formatNameList, formatKeyPath } from "../../config/schema/messages.ts";
import { parseNetworkOrThrow } from "../../plan/addresses.ts";
import type { Plan, PlannedAppServer } from "../../plan/plan.ts";
import { rootSecretFingerprintOf } from "../../plan/versions.ts";
import { INTERNAL_GATEWAY_FILE } from "../../push/render/system.ts";
import type { Change } from "../change.ts";
import type { Deployed } from "../../state/deployed.ts";
import { DATABASE_ENGINES } from "../../tiers/database/engines.ts";
import { listPossiblyDeployedConfigs } from "../../state/listPossiblyDeployedConfigs.ts";
import type { PlannedAndDeployedServer } from "../matched.ts";
import { formatSshUserAndKeyVersions } from "../../state/login.ts";
import { hasCloud } from "../../base/machineSources.ts";

/* Checks for settings that cannot be changed after creation, such as names, addresses and keys. */

/** Refuses another source of servers. Pulumi would delete or release all servers that the stack has now. */
export function checkMachineSourceUnchanged({ source }: Plan, { machines, servers, steps }: Deployed): Problem[] {
  const refuse = (deployed: string, what: string): Problem[] =>
    source === deployed
      ? []
      : [
          {
            path: "machines.source",
            cause: `is \`${source}\`, but the stack has ${what}`,
            hint: `set it back to \`${deployed}\`, or create a separate stack for the ${source === "openstack" ? "OpenStack servers" : `${source} hosts`}`,
          },
        ];
  if (machines.some(({ isDedicatedHost }) => isDedicatedHost))
    return refuse("dedicated", `${servers.length} dedicated hosts, which would all be taken out of service`);
  if (servers.length > 0) return refuse("openstack", `${servers.length} OpenStack servers, which would all be deleted`);
  const adopted = Object.keys(steps.adoption).length;
  return adopted > 0 ? refuse("existing", `${adopted} existing hosts, which would all be released`) : [];
}

/** Refuses a new cluster name. Server groups cannot be renamed, and replacing them would replace every server. */
export function checkClusterNameUnchanged(plan: Plan, { clusterName }: Deployed): Problem[] {
  if (clusterName === undefined || clusterName === plan.clusterName) return [];
  return [
    {
      path: plan.clusterName === plan.customer ? "customer" : "clusterName",
      cause: `the cluster was created as ${clusterName}. Renaming it to ${plan.clusterName} would replace ${hasCloud(plan) ? "all server groups and all servers, including the databases" : "its keys and its database cluster"}`,
      hint: `add \`ha-cluster:clusterName: ${clusterName}\` to keep the original cluster name. Only resources that can be renamed are then named ${plan.customer}-…`,
    },
  ];
}

/** Refuses a new network mode or front subnet, either of which would change the cluster's public addresses. */
export function checkFrontNetworkUnchanged({ external }: Plan, { routed }: Deployed): Problem[] {
  const refuse = (path: string, deployed: string | boolean, alternative: string): Problem[] => [
    {
      path,
      cause: `the cluster is deployed with ${deployed}, and a different value would change its public addresses`,
      hint: `set it back to ${deployed}, or ${alternative}`,
    },
  ];
  if (Boolean(external.routed) !== Boolean(routed))
    return refuse("external.routed", Boolean(routed), "create a new stack");
  if (routed?.cidr && routed.cidr !== external.ipv4.cidr)
    return refuse("external.ipv4.cidr", routed.cidr, "create a new stack");
  if (routed?.ipv6Prefix && external.ipv6 && routed.ipv6Prefix !== external.ipv6.prefix)
    return refuse("external.ipv6.prefix", routed.ipv6Prefix, "first remove `external.ipv6` and run `pulumi up`");
  return [];
}

/** Refuses to add, move or remove the router, which would cut servers off until the rollout reaches them. */
export function checkInternalGatewayUnchanged({ internal }: Plan, deployed: Deployed): Problem[] {
  const configs = deployed.servers.flatMap((each) => listPossiblyDeployedConfigs(each, deployed));
  const gateways = configs.map((config) => config.readList(INTERNAL_GATEWAY_FILE).at(0));
  if (gateways.every((each) => each === internal.gateway)) return [];
  const current = gateways.find((each) => each !== internal.gateway);
  return [
    {
      path: "internal.gateway",
      cause: `cannot be changed, and the cluster was created ${current === undefined ? "without it" : `with ${current}`}`,
      hint: `${current === undefined ? "remove it" : `set it back to ${current}`}, or create a new stack`,
    },
  ];
}

/**
 * Refuses internal network changes that would alter server addresses. The network may be enlarged, and may shrink again
 * as long as no server is in the removed range.
 */
export function checkInternalNetwork({ internal }: Plan, { internalCidr, servers }: Deployed): Problem[] {
  if (internalCidr === undefined) return [];
  const plannedNetwork = parseNetworkOrThrow(internal.cidr);
  if (!containsNetwork(plannedNetwork, parseNetworkOrThrow(internalCidr))) {
    return [
      {
        path: "internal.cidr",
        cause: `is ${internal.cidr}, but the cluster is deployed in ${internalCidr}, so every server would be replaced`,
        hint: `use ${internalCidr} or a network that contains it. Any other network requires a new stack`,
      },
    ];
  }
  if (internal.builtAs !== internalCidr) {
    return [
      {
        path: "internal.builtAs",
        cause: `is ${internal.builtAs}, but the network was created as ${internalCidr}, so the server addresses would change`,
        hint: `remove the setting, since deployed servers keep their addresses without it. Or set it to ${internalCidr}, as \`ha-cluster plan --pin\` does`,
      },
    ];
  }
  const outside = servers.flatMap(({ id, addresses }) =>
    (addresses.internal ?? [])
      .filter((each) => !networkContainsIp(plannedNetwork, parseIp(each)!))
      .map((each) => ({ id, each })),
  );
  return outside.slice(0, 1).map(({ id, each }) => ({
    path: "internal.cidr",
    cause: `is ${internal.cidr}, but ${id} has ${each}, which is outside that network`,
    hint: `use a network that contains this address. Or remove ${formatNameList(outside.map((server) => server.id))} and run \`pulumi up\` before making this change`,
  }));
}

/**
 * Refuses a change to a server's internal address, which would disconnect the server before it could be reconfigured.
 */
export function checkInternalIpsUnchanged({ kept }: Change): Problem[] {
  const readdressed = kept.filter(({ planned, current }) =>
    lacksPlannedAddress([planned.internal], current.addresses.internal),
  );
  return refuseAddressSlotChanges(readdressed);
}

/** Reports one problem for each `slot` or `slots` setting that would change a server's internal IP address. */
function refuseAddressSlotChanges(moved: PlannedAndDeployedServer[]): Problem[] {
  const found = new Map<string, Problem>();
  for (const { planned, current } of moved) {
    const path =
      planned.role === "app-server"
        ? formatKeyPath(["appServers", planned.group, "slots"])
        : formatKeyPath(["datacenters", planned.datacenter, "slot"]);
    found.set(path, {
      path,
      cause: `would move ${planned.id} from ${current.addresses.internal!.join(" ")} to ${planned.internal}`,
      hint: "remove the setting, since deployed servers keep their slots without it. Or set the current slot, as `ha-cluster plan --pin` does",
    });
  }
  const ofDatacenters = [...found].filter(([path]) => path.startsWith("datacenters"));
  return (ofDatacenters.length > 0 ? ofDatacenters : [...found]).map(([, problem]) => problem);
}

function lacksPlannedAddress(planned: string[], now: string[] | undefined): boolean {
  // A port that was deleted outside Pulumi has no address. It is recreated with the planned one.
  return now !== undefined && now.length > 0 && !planned.every((address) => now.includes(address));
}

/** Refuses a new runtime for a deployed group, because the group's release only works with the current runtime. */
export function checkAppRuntimesUnchanged({ kept }: Change, { configs }: Deployed): Problem[] {
  return checkServerRuntimes(
    kept.flatMap(({ planned }) => (planned.role === "app-server" ? [planned] : [])),
    configs,
  );
}

export function checkServerRuntimes(servers: readonly PlannedAppServer[], configs: Deployed["configs"]): Problem[] {
  const found = new Map<string, Problem>();
  for (const planned of servers) {
    const inUse = configs[planned.id]?.appRuntime;
    if (inUse === undefined || inUse === planned.runtime) continue;
    found.set(planned.group, {
      path: formatKeyPath(["appServers", planned.group, "runtime"]),
      cause: `was changed, but the group's servers run a ${inUse} release`,
      hint: `restore the previous value. To switch the runtime, add a new group, run \`pulumi up\` and deploy to it. Then use that group in \`services\` and remove this one`,
    });
  }
  return [...found.values()];
}

/**
 * Refuses a new database engine. Database servers that are being removed are also checked, because their replacements
 * would start without the data.
 */
export function checkDatabaseEngineUnchanged({ database }: Plan, deployed: Deployed): Problem[] {
  const configs = deployed.servers.flatMap((each) =>
    each.role === "database" ? listPossiblyDeployedConfigs(each, deployed) : [],
  );
  const inUse = Object.keys(DATABASE_ENGINES).find(
    (name) => name !== database?.engine && configs.some((config) => config.has(`/etc/ha-cluster/${name}`)),
  );
  if (inUse === undefined || !database) return [];
  return [
    {
      path: "database.engine",
      cause: `is ${database.engine}, but the deployed databases use ${inUse}`,
      hint: `set it back to ${inUse}. To switch to ${database.engine}, create a new stack and migrate the data`,
    },
  ];
}

/**
 * Refuses a new SSH user or key while the Pulumi state lacks the SSH user of some server. The current user is then read
 * from the stack outputs, which are no longer reliable once an `up` with a new user has failed.
 */
export function checkSshUser(plan: Plan, { sshUser }: Deployed, { kept }: Change): Problem[] {
  const withoutLogin = kept.filter(({ current }) => current.user === undefined).map(({ planned }) => planned.id);
  if (withoutLogin.length === 0 || sshUser === undefined || sshUser === formatSshUserAndKeyVersions(plan)) return [];
  if (sshUser === plan.sshUser) {
    const { sshKey } = plan.secretVersions;
    const isRootRotation = rootSecretFingerprintOf(sshKey) !== undefined;
    return [
      {
        path: isRootRotation ? "rootSecret" : `secretVersions.${sshKey === 1 ? "hostKeys" : "sshKey"}`,
        cause: `requires a key rotation, which the scripts on ${formatNameList(withoutLogin)} do not support yet: the last \`pulumi up\` used an older release of ha-cluster`,
        hint: `first run \`pulumi up\` ${isRootRotation ? "with only the old root secret" : "without this setting"}, then change it`,
      },
    ];
  }
  return [
    {
      path: "ssh.user",
      cause: `is ${plan.sshUser}, but only ${sshUser} can log in to ${formatNameList(withoutLogin)}, and the scripts there cannot add a user yet: the last \`pulumi up\` used an older release of ha-cluster`,
      hint: `first run \`pulumi up\` with ${sshUser}, then change the user`,
    },
  ];
}
