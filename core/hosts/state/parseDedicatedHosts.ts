import type { DeployedServer } from "../../state/deployed.ts";
import { DEDICATED_CLUSTER_TYPE, DEDICATED_HOST_TYPE } from "../../state/resources.ts";
import type { StateIndex } from "../../state/StateIndex.ts";

/* The inputs of the components in components/machines/dedicated.ts. They are saved at the start of a run. */

export interface DedicatedClusterRecord {
  customer: string;
  clusterName: string;
  /** The internal network from which the addresses are calculated. */
  internalCidr: string;
}

export interface DedicatedHostRecord extends Pick<DeployedServer, "hostname" | "zone" | "addresses" | "disk"> {
  /** The fingerprint of the host key with which the host was installed. It identifies that installation. */
  fingerprint: string;
}

export function parseDedicatedCluster(state: StateIndex): DedicatedClusterRecord | undefined {
  return state.first(DEDICATED_CLUSTER_TYPE)?.inputs as DedicatedClusterRecord | undefined;
}

export function parseDedicatedHost(state: StateIndex, id: string): DedicatedHostRecord | undefined {
  return state.ofType(DEDICATED_HOST_TYPE)[id]?.inputs as DedicatedHostRecord | undefined;
}
