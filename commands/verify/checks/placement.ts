import type { CinderVolume } from "../../../clients/openstack/cinder.ts";
import type { NovaServer, NovaServerGroup } from "../../../clients/openstack/nova.ts";
import type { DeployedMachine } from "../../../core/state/inventory.ts";
import type { Finding } from "../finding.ts";

type PlacedServer = DeployedMachine & { nova: NovaServer };

/** Pairs the machines with their Nova servers. A missing server has its own finding. */
function findInNova(machines: readonly DeployedMachine[], servers: readonly NovaServer[]): PlacedServer[] {
  return machines.flatMap((machine) => {
    const nova = servers.find(({ id }) => id === machine.server?.id);
    return nova ? { ...machine, nova } : [];
  });
}

const listNames = (servers: readonly PlacedServer[]): string => servers.map(({ name }) => name).join(", ");

/**
 * Reports servers that Nova does not keep on different hypervisors. A server can join a group only when it is created,
 * so a group that Pulumi recreates is empty.
 */
export function checkAntiAffinity(
  machines: readonly DeployedMachine[],
  servers: readonly NovaServer[],
  groups: readonly NovaServerGroup[],
): Finding[] {
  return groups.flatMap(({ id, name, policies, members }): Finding[] => {
    const peers = findInNova(machines, servers).filter(({ serverGroup }) => serverGroup === id);
    if (peers.length < 2) return [];
    const isStrict = policies.includes("anti-affinity");
    const base = { check: "cloud", where: "cloud", severity: isStrict ? "drift" : "warning" } as const;
    const outside = peers.filter(({ nova }) => !members.includes(nova.id));
    const together = peers.filter(
      ({ nova }) => nova.hostId && peers.some((peer) => peer.nova !== nova && peer.nova.hostId === nova.hostId),
    );
    if (outside.length > 0)
      return [
        {
          ...base,
          what: `server group ${name}`,
          expected: `anti-affinity for ${listNames(peers)}`,
          found: `lacks ${listNames(outside)}, which Nova may put on the same hypervisor as a peer`,
          hint: "only a new server can join a group, so run ha-cluster replace for each of them",
        },
      ];
    if (!isStrict || together.length === 0) return [];
    return [
      {
        ...base,
        what: `server group ${name}`,
        expected: "one hypervisor for each server",
        found: `${listNames(together)} share a hypervisor`,
        hint: "ask the provider to migrate one of them, or recreate it with ha-cluster replace",
      },
    ];
  });
}

/**
 * Reports a Cinder zone that holds boot volumes of several Nova zones. It is a warning, because Cinder does not tell
 * whether such a zone is replicated across datacenters, as it is in many clouds.
 */
export function checkBootVolumeZones(
  machines: readonly DeployedMachine[],
  servers: readonly NovaServer[],
  volumes: readonly CinderVolume[],
): Finding[] {
  const byVolumeZone = Map.groupBy(
    findInNova(machines, servers),
    ({ nova }) =>
      volumes.find(
        ({ bootable, attachments }) => bootable === "true" && attachments.some((each) => each.server_id === nova.id),
      )?.availability_zone,
  );
  return [...byVolumeZone].flatMap(([zone, users]): Finding[] => {
    const serverZones = new Set(users.map(({ nova }) => nova["OS-EXT-AZ:availability_zone"]));
    if (zone === undefined || serverZones.size < 2) return [];
    return [
      {
        check: "cloud",
        where: "cloud",
        what: `Cinder zone ${zone}`,
        severity: "warning",
        expected: "each boot volume in its server's zone",
        found: `holds the boot volumes of ${listNames(users)}, so its failure stops servers in ${serverZones.size} zones`,
        hint: "ask the provider whether that zone survives the loss of a datacenter; if not, use flavors with a disk and no bootVolume",
      },
    ];
  });
}
