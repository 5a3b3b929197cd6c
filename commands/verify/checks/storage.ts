import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { SHARED_FOLDERS_FILE, SHARED_MOUNT_POINT } from "../../../core/tiers/app/render/sharedFolders.ts";
import { DRBD_RESOURCE, STORAGE_MOUNT_POINT } from "../../../core/tiers/storage/storage.ts";
import { createRedeployFinding, type Finding } from "../finding.ts";
import type { MachineFacts } from "../gather/facts.ts";
import type { PacemakerStatus } from "../gather/storageFacts.ts";
import { formatDrbdState, isAnyNodeInMaintenance, type StorageCluster, type StorageNode } from "../storageCluster.ts";
import { checkDisk } from "./system.ts";
import { filesOf } from "../../../core/state/ServerFiles.ts";

/** What `ha-cluster verify` prints instead of a host name for a problem of the whole storage cluster. */
const CLUSTER = "storage";

/** The subject shown in the verify report if a data node is not in sync. */
export const DRBD_FINDING_SUBJECT = "DRBD";

const SPLIT_BRAIN_HINT = "choose which data node's changes to discard; see docs/recover-a-database.md";
const STATUS_HINT = "fix any other storage findings first, then run crm_mon -1rf on a storage server";

/** Checks Pacemaker and DRBD. These findings have no automatic repair, because each needs an operator's decision. */
export function checkStorage({ nodes, primaries, pacemaker }: StorageCluster): Finding[] {
  if (nodes.length === 0) return [];
  const dataNodes = nodes.filter(({ isDataNode }) => isDataNode);
  const findings = nodes.filter(({ isInspected }) => isInspected).flatMap((node) => [...checkStorageNode(node)]);
  if (primaries.length > 1)
    findings.push(createDrift(CLUSTER, "primary", "exactly one", primaries.join(" and "), SPLIT_BRAIN_HINT));
  if (primaries.length === 0 && dataNodes.every(({ isInspected }) => isInspected))
    findings.push(createDrift(CLUSTER, "primary", "exactly one", "none", STATUS_HINT));
  if (!pacemaker) return findings;
  return [...findings, ...checkPacemaker(pacemaker), ...checkConstraints(pacemaker, dataNodes.every(isInSync))];
}

function createDrift(where: string, what: string, expected: string, found: string, hint: string): Finding {
  return { check: "storage", where, what, severity: "drift", expected, found, hint };
}

function createWarning(...args: Parameters<typeof createDrift>): Finding {
  return { ...createDrift(...args), severity: "warning" };
}

function isInSync({ drbd }: StorageNode): boolean {
  return drbd?.connection === "Connected" && drbd.disk === "UpToDate";
}

function* checkStorageNode(node: StorageNode): Generator<Finding> {
  const { name, pacemaker, capacity } = node;
  if (!pacemaker)
    yield createDrift(
      name,
      "Pacemaker",
      "responding",
      "not responding",
      `see journalctl -u corosync -u sbd -u pacemaker on ${name}`,
    );
  else if (!pacemaker.hasQuorum)
    yield createDrift(
      name,
      "quorum",
      "at least 2 of 3 votes",
      "lost",
      `start the other storage servers, and check the links with corosync-cfgtool -s on ${name}`,
    );
  if (node.hasSplitBrain)
    yield createDrift(name, "split brain", "identical data", "the data nodes have diverged", SPLIT_BRAIN_HINT);
  else if (node.isDataNode && !isInSync(node))
    yield createDrift(name, DRBD_FINDING_SUBJECT, "Connected, UpToDate", formatDrbdState(node), getDrbdHint(node));
  if (node.isDataNode && node.usesSoftdog)
    yield createWarning(
      name,
      "watchdog",
      "provided by the hypervisor",
      "softdog, which cannot reset a server whose kernel hangs",
      `${node.isDedicatedHost ? "give the host a watchdog device, and install linux-image-amd64 for its driver" : "use a flavor with hw:watchdog_action=reset and an image with the i6300esb driver"}, which Debian 12's cloud kernel lacks. No watchdog resets a paused VM, so hard-reboot one instead of resuming it`,
    );
  if (!capacity) return;
  const disk = [{ mount: STORAGE_MOUNT_POINT, total: capacity.totalBytes, free: capacity.freeBytes }];
  const inodes = [{ mount: STORAGE_MOUNT_POINT, total: capacity.totalInodes, free: capacity.freeInodes }];
  for (const finding of checkDisk(node, { disk, inodes }))
    yield { ...finding, hint: "delete shared files, or raise storage.size and run pulumi up" };
}

function getDrbdHint({ name, drbd, isDedicatedHost }: StorageNode): string {
  if (!drbd) return STATUS_HINT;
  if (drbd.disk === "Diskless" && isDedicatedHost)
    return `check the disk; if it is lost, reinstall ${name} with an empty one (docs/storage.md)`;
  if (drbd.disk === "Diskless")
    return `check the volume; if it is lost, run ha-cluster replace ${name} --new-volume --skip-decommission`;
  if (drbd.connection.startsWith("Sync")) return `wait for the resync; /proc/drbd on ${name} shows its progress`;
  if (drbd.connection === "StandAlone")
    return `see journalctl -k on ${name} for the cause, then run drbdadm connect ${DRBD_RESOURCE.name} there`;
  return "fix any findings for the other data node first, then check that the data nodes can reach each other";
}

function* checkPacemaker(pacemaker: PacemakerStatus): Generator<Finding> {
  if (!pacemaker.isNfsRunning) yield createDrift(CLUSTER, "NFS", "running", "not running", STATUS_HINT);
  if (!pacemaker.isFencingEnabled)
    yield createDrift(
      CLUSTER,
      "fencing",
      "enabled",
      "disabled",
      formatCommandHint("crm_attribute --name stonith-enabled --update true"),
    );
  if (pacemaker.isInMaintenance)
    yield createDrift(
      CLUSTER,
      "maintenance mode",
      "off",
      "on",
      formatCommandHint("crm_attribute --name maintenance-mode --delete"),
    );
  for (const { name, isOnline, isInStandby, isInMaintenance } of pacemaker.nodes) {
    if (!isOnline)
      yield createDrift(
        name,
        "membership",
        "online",
        "offline",
        `check that ${name} is running and can reach the other storage servers`,
      );
    if (isInStandby)
      yield createDrift(name, "standby mode", "off", "on", formatCommandHint(`crm_standby --node ${name} --delete`));
    if (isInMaintenance && !pacemaker.isInMaintenance)
      yield createDrift(
        name,
        "maintenance mode",
        "off",
        "on",
        formatCommandHint(`crm_attribute --node ${name} --name maintenance --delete`),
      );
  }
  for (const id of isAnyNodeInMaintenance(pacemaker) ? [] : pacemaker.unmanagedResources)
    yield createDrift(CLUSTER, `resource ${id}`, "managed by Pacemaker", "unmanaged", STATUS_HINT);
  for (const { node, action, reason } of pacemaker.failedActions) {
    // Pacemaker recovers from a failed monitor by itself, whereas a failed start bans the resource from the node.
    const createFinding = action.includes("_monitor_") ? createWarning : createDrift;
    yield createFinding(
      node,
      `action ${action}`,
      "succeeded",
      `failed (${reason})`,
      `see journalctl -u pacemaker on ${node}; fix the cause, then run crm_resource --cleanup there`,
    );
  }
}

function checkConstraints({ extraConstraints }: PacemakerStatus, isDataInSync: boolean): Finding[] {
  // Until the resync ends, DRBD's fencing constraint is needed to keep the outdated node from being promoted.
  const leftovers = extraConstraints.filter((id) => isDataInSync || !id.startsWith("drbd-fence-by-handler"));
  return leftovers.map((id) =>
    createDrift(
      CLUSTER,
      `constraint ${id}`,
      "removed",
      "left over, and may block a failover",
      formatCommandHint(`cibadmin --delete --xml-text '<rsc_location id="${id}"/>'`),
    ),
  );
}

function formatCommandHint(command: string): string {
  return `on a storage server, run: ${command}`;
}

export function hasSharedFolders(machine: DeployedMachine): boolean {
  return filesOf(machine).readList(SHARED_FOLDERS_FILE).length > 0;
}

/** Checks the NFS mount of an application server with shared folders. */
export function checkNfsMount(machine: DeployedMachine, { nfsMount }: MachineFacts): Finding[] {
  if (nfsMount === undefined || nfsMount === "mounted") return [];
  const { name } = machine;
  const { nfsExport } = filesOf(machine);
  const firstStep =
    nfsExport === undefined
      ? "fix any findings for the storage servers"
      : `check that your NFS server offers ${nfsExport}`;
  const hint = `${firstStep} first, then see journalctl -k on ${name}`;
  const finding = createDrift(name, "NFS mount", `mounted at ${SHARED_MOUNT_POINT}`, nfsMount, hint);
  return [nfsMount === "missing" ? createRedeployFinding("config", finding) : finding];
}
