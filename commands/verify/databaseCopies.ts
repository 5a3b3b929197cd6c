import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { InspectedServer } from "./checks/vrrp.ts";

/** The replication state of one database server. */
export interface DatabaseReplicaState {
  name: string;
  /** Whether the server could be inspected. */
  isInspected: boolean;
  synced: boolean;
  /** The ID of the database cluster that the server's data belongs to. */
  cluster?: string;
  /** The number of nodes in the cluster, as reported by this node. */
  reportedClusterSize: number;
}

/** Returns the state of every database server whose configuration has been deployed. */
export function listDatabaseReplicaStates(
  { machines }: DeployedCluster,
  inspectedServers: readonly InspectedServer[],
): DatabaseReplicaState[] {
  return machines
    .filter(({ role, commands }) => role === "database" && commands.config !== undefined)
    .map(({ name, files }) => {
      const status = inspectedServers.find(({ machine }) => machine.name === name)?.facts.database;
      const state = status && detectDeployedDatabaseEngine(files)?.engine.parseStatus(status);
      return {
        name,
        isInspected: status !== undefined,
        synced: state?.problems.length === 0,
        ...(state?.cluster !== undefined && { cluster: state.cluster }),
        reportedClusterSize: state?.dataNodeCount ?? 0,
      };
    });
}

/**
 * Explains why an operator must decide which copy of the data is authoritative. Returns undefined if there is no doubt.
 */
export function describeDataLossRisk(copies: readonly DatabaseReplicaState[]): string | undefined {
  if (copies.length === 0) return undefined;
  const synced = copies.filter((each) => each.synced);
  if (synced.length === 0)
    return copies.some(({ isInspected }) => isInspected) ? "no database is synced" : "no database is reachable";
  const clusters = [...new Set(copies.flatMap(({ cluster }) => cluster ?? []))];
  if (clusters.length > 1) {
    const memberships = clusters.map(
      (id) => `${joinDatabaseServerNames(copies.filter(({ cluster }) => cluster === id))} in ${id}`,
    );
    return `the databases are in ${clusters.length} clusters: ${memberships.join("; ")}`;
  }
  // Estimate the number of partitions: each node of an n-node partition counts as 1/n. The sum can be fractional,
  // because nodes notice a joining node at different times.
  const components = synced.reduce((sum, { reportedClusterSize: size }) => sum + 1 / Math.max(size, 1), 0);
  if (components >= 1.5)
    return `the databases accept writes in separate partitions (split brain): ${joinDatabaseServerNames(synced)}`;
  return undefined;
}

function joinDatabaseServerNames(copies: readonly DatabaseReplicaState[]): string {
  return copies.map(({ name }) => name).join(", ");
}
