/**
 * The values of `machines.source`. `dedicated` hosts are installed empty by the operator, and then managed like cloud
 * servers. `existing` hosts already serve, and stay the operator's.
 */
export const MACHINE_SOURCES = ["dedicated", "existing", "openstack"] as const;

export type MachineSourceName = (typeof MACHINE_SOURCES)[number];

/** Whether ha-cluster manages its servers entirely: their addresses, firewall, SSH keys and updates. */
export function ownsServers<T extends { source: MachineSourceName }>(
  subject: T,
): subject is T & { source: "dedicated" | "openstack" } {
  return subject.source !== "existing";
}

/** Whether there is a cloud that creates, stops and deletes the servers. */
export function hasCloud<T extends { source: MachineSourceName }>(subject: T): subject is T & { source: "openstack" } {
  return subject.source === "openstack";
}
