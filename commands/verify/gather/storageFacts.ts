/** The state of a storage server, parsed from the output of commands/verify/inspect/storage.sh. */
export interface StorageFacts {
  /** The cluster status that Pacemaker reports. Undefined if Pacemaker does not respond on this server. */
  pacemaker?: PacemakerStatus;
  /** The states in /proc/drbd, such as Connected, Primary and UpToDate. Undefined if the DRBD resource is down. */
  drbd?: { connection: string; role: string; disk: string };
  hasSplitBrain: boolean;
  usesSoftdog: boolean;
  /** The capacity of the shared file system. Only the primary mounts it. */
  capacity?: { totalBytes: number; freeBytes: number; totalInodes: number; freeInodes: number };
}

/** The state of the whole storage cluster, as reported by one member. */
export interface PacemakerStatus {
  hasQuorum: boolean;
  isFencingEnabled: boolean;
  isInMaintenance: boolean;
  isNfsRunning: boolean;
  nodes: { name: string; isOnline: boolean; isInStandby: boolean; isInMaintenance: boolean }[];
  unmanagedResources: string[];
  failedActions: { node: string; action: string; reason: string }[];
  /** The IDs of the location constraints that ha-cluster did not deploy. */
  extraConstraints: string[];
}

/** @param xml the output of crm_mon, followed by the constraints from cibadmin */
export function parseStorageFacts(values: ReadonlyMap<string, string>, xml: string): StorageFacts {
  const drbd = /cs:(\w+) ro:(\w+)\/\w+ ds:(\w+)/.exec(values.get("drbd") ?? "");
  const [blockSize, blocks, freeBlocks, inodes, freeInodes] = values.get("capacity")?.split(" ").map(Number) ?? [];
  return {
    pacemaker: parsePacemakerStatus(xml),
    ...(drbd && { drbd: { connection: drbd[1]!, role: drbd[2]!, disk: drbd[3]! } }),
    hasSplitBrain: values.has("split-brain"),
    usesSoftdog: values.get("watchdog") === "Software Watchdog",
    ...(blockSize !== undefined && {
      capacity: {
        totalBytes: blocks! * blockSize,
        freeBytes: freeBlocks! * blockSize,
        totalInodes: inodes!,
        freeInodes: freeInodes!,
      },
    }),
  };
}

function parsePacemakerStatus(xml: string): PacemakerStatus | undefined {
  const [options] = listXmlAttributes(xml, "cluster_options");
  if (!options || !xml.includes("<constraints")) return undefined;
  const resources = listXmlAttributes(xml, "resource");
  return {
    hasQuorum: listXmlAttributes(xml, "current_dc")[0]?.with_quorum === "true",
    isFencingEnabled: options["stonith-enabled"] === "true",
    isInMaintenance: options["maintenance-mode"] === "true",
    isNfsRunning: resources.some(({ id, role, failed }) => id === "nfs" && role === "Started" && failed === "false"),
    nodes: listXmlAttributes(xml, "node")
      .filter((node) => "online" in node)
      .map(({ name, online, unclean, standby, maintenance }) => ({
        name: name!,
        isOnline: online === "true" && unclean === "false",
        isInStandby: standby === "true",
        isInMaintenance: maintenance === "true",
      })),
    unmanagedResources: [...new Set(resources.filter(({ managed }) => managed === "false").map(({ id }) => id!))],
    failedActions: listXmlAttributes(xml, "failure").map(({ node, op_key, exitstatus, exitreason }) => ({
      node: node!,
      action: op_key!,
      reason: [exitstatus, exitreason].filter(Boolean).join(": "),
    })),
    extraConstraints: listXmlAttributes(xml, "rsc_location")
      .map(({ id }) => id!)
      .filter((id) => !id.startsWith("ha-cluster-")),
  };
}

/** Returns the attributes of every element with this name. Pacemaker escapes `"` and `>` in attribute values. */
function listXmlAttributes(xml: string, element: string): Record<string, string>[] {
  return [...xml.matchAll(new RegExp(`<${element} [^>]*>`, "g"))].map(([tag]) =>
    Object.fromEntries([...tag.matchAll(/([\w-]+)="([^"]*)"/g)].map(([, name, value]) => [name!, value!])),
  );
}
