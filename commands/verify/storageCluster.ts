import type { DeployedMachine } from "../../clients/pulumi/deployed.ts";
import { STORAGE_SETTINGS_FILE } from "../../core/tiers/storage/storage.ts";
import type { InspectedServer } from "./checks/vrrp.ts";
import type { PacemakerStatus, StorageFacts } from "./gather/storageFacts.ts";
import { filesOf } from "../../core/state/ServerFiles.ts";

/** A storage server with its observed state, which is absent if the server could not be inspected. */
export interface StorageNode extends Partial<StorageFacts> {
  name: string;
  isDataNode: boolean;
  isInspected: boolean;
  isDedicatedHost?: true;
}

export interface StorageCluster {
  nodes: StorageNode[];
  /** The inspected servers on which DRBD is primary. There should be exactly one. */
  primaries: string[];
  /** The status reported by a member that has quorum. Other members may report outdated information. */
  pacemaker?: PacemakerStatus;
}

/** Combines the observations of the storage servers. `nodes` is empty if the stack has no storage. */
export function summarizeStorageCluster(
  machines: readonly DeployedMachine[],
  inspections: readonly InspectedServer[],
): StorageCluster {
  const dataNodes =
    filesOf(...machines)
      .readSettings(STORAGE_SETTINGS_FILE)
      ["DATA_NODES"]?.split(" ") ?? [];
  const nodes = machines
    .filter(({ role }) => role === "storage")
    .map(({ name, isDedicatedHost }): StorageNode => {
      const facts = inspections.find(({ machine }) => machine.name === name)?.facts.storage;
      return {
        name,
        isDataNode: dataNodes.includes(name),
        isInspected: facts !== undefined,
        ...(isDedicatedHost && { isDedicatedHost }),
        ...facts,
      };
    });
  return {
    nodes,
    primaries: nodes.filter(({ drbd }) => drbd?.role === "Primary").map(({ name }) => name),
    pacemaker: nodes.find(({ pacemaker }) => pacemaker?.hasQuorum)?.pacemaker,
  };
}

/** Returns the reason why `verify --repair` must not change the storage servers, or undefined if it may. */
export function describeStorageRepairRisk({ nodes, primaries, pacemaker }: StorageCluster): string | undefined {
  if (primaries.length > 1 || nodes.some(({ hasSplitBrain }) => hasSplitBrain)) return "the storage has a split brain";
  return pacemaker && isAnyNodeInMaintenance(pacemaker) ? "Pacemaker is in maintenance mode" : undefined;
}

export function isAnyNodeInMaintenance(pacemaker: PacemakerStatus): boolean {
  return [pacemaker, ...pacemaker.nodes].some(({ isInMaintenance }) => isInMaintenance);
}

/** Returns the reason why replacing a storage server would stop NFS or lose data, or undefined if it is safe. */
export function checkStorageReplacement(
  name: string,
  { nodes, primaries, pacemaker }: StorageCluster,
  { skipDecommission, newVolume }: { skipDecommission: boolean; newVolume: boolean },
): string | undefined {
  const target = nodes.find((node) => node.name === name)!;
  const others = nodes.filter((node) => node !== target);
  const peer = others.find(({ isDataNode }) => isDataNode);
  const hint = "Fix that first; see ha-cluster verify";
  const isPeerCurrent = peer !== undefined && hasCurrentData(peer, primaries);
  const peerProblem = `the other data node is not UpToDate with the latest writes (DRBD: ${formatDrbdState(peer)})`;
  if (newVolume && !isPeerCurrent) return `${peerProblem}, so the volume of ${name} may hold the only copy. ${hint}`;
  if (!pacemaker) {
    const unreachable = nodes.filter(({ isInspected }) => !isInspected).map((node) => node.name);
    if (target.isInspected || unreachable.length === 1 || skipDecommission) return undefined;
    return `${unreachable.join(", ")} could not be inspected, and may still be serving NFS. Restore SSH access first. If they are down, use --skip-decommission`;
  }
  const online = pacemaker.nodes.filter(({ isOnline }) => isOnline).map((node) => node.name);
  const isPrimary = primaries.includes(name) || (!target.isInspected && target.isDataNode && primaries.length === 0);
  // NFS does not depend on a server that has left the cluster, whether or not that server has been fenced yet.
  if (!pacemaker.isNfsRunning || !online.includes(name)) return undefined;
  const offline = others.find((node) => !online.includes(node.name));
  if (offline) return `${offline.name} is offline, so the storage would lose quorum without ${name}. ${hint}`;
  if (target.isDataNode && !isPeerCurrent) return `${peerProblem}, so NFS would stop without ${name}. ${hint}`;
  const isFailoverBlocked =
    pacemaker.unmanagedResources.length + pacemaker.extraConstraints.length > 0 ||
    pacemaker.failedActions.some(({ node, action }) => node === peer?.name && action.includes("_start_")) ||
    pacemaker.nodes.some((node) => node.name === peer?.name && node.isInStandby);
  return isPrimary && isFailoverBlocked
    ? `a constraint, a failed start, standby mode or maintenance mode may keep NFS from moving off ${name}. ${hint}`
    : undefined;
}

/** A disconnected secondary still reports its disk as UpToDate, although it misses the primary's later writes. */
function hasCurrentData({ name, drbd }: StorageNode, primaries: readonly string[]): boolean {
  return (
    drbd?.disk === "UpToDate" && (primaries.join() === name || ["Connected", "SyncSource"].includes(drbd.connection))
  );
}

export function formatDrbdState(node: StorageNode | undefined): string {
  if (!node?.isInspected) return "unknown";
  return node.drbd ? `${node.drbd.connection}, ${node.drbd.disk}` : "down";
}
