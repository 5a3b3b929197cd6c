import type { Plan } from "./plan";

/** In a server's metadata, whose it is; see {@link whose}. */
export const CUSTOMER = "ha-cluster-customer";

/** In the metadata of a server that was found in the cloud and taken into the state; see operations/recover/. */
export const ADOPTED = "ha-cluster-adopted";

/** In a server's metadata, the fingerprint of the host key in its user data; see components/machines/replaceFirstHostKey.ts. */
export const FIRST_HOST_KEY = "ha-cluster-first-host-key";

/** Marks a resource that `recover` has imported but not yet refreshed. It is stored in the state, so the value must never change. */
export const HALF_RECOVERED = "npm run recover -- run did not come to its end";

/** Two clusters of a customer may share a project, and then all names that don't have the cluster's. */
export function whose({ customer, clusterName }: Pick<Plan, "customer" | "clusterName">): string {
  return clusterName === customer ? customer : `${customer} (${clusterName})`;
}

/** What everything of a cluster's in Neutron has as its description, or as the beginning of it, from the moment it is there. */
export function markOf(plan: Pick<Plan, "customer" | "clusterName">): string {
  return `ha-cluster ${whose(plan)}`;
}
