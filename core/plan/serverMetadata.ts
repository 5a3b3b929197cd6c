import type { Plan } from "./plan.ts";

/** The server metadata key that identifies the owning cluster. Its value comes from {@link clusterOwnerLabel}. */
export const CUSTOMER_METADATA_KEY = "ha-cluster-customer";

/**
 * The server metadata key that marks a server which `ha-cluster recover` found in the cloud and imported into the
 * Pulumi state.
 */
export const ADOPTED_METADATA_KEY = "ha-cluster-adopted";

/** The server metadata key for the fingerprint of the SSH host key in the server's user data. */
export const HOST_KEY_METADATA_KEY = "ha-cluster-first-host-key";

/**
 * The metadata keys of a server with a boot volume. Nova reports no image for such a server, and the Pulumi provider
 * does not read its volume, so a recovered state has no other source for these values.
 */
export const BOOT_VOLUME_METADATA_KEYS = {
  /** The `bootVolume` settings, as JSON. */
  settings: "ha-cluster-boot-volume",
  image: "ha-cluster-image",
  imageId: "ha-cluster-image-id",
};

/**
 * Marks a resource that `ha-cluster recover` has imported but not yet refreshed. The marker is stored in the Pulumi
 * state, so the value must never change.
 */
export const INCOMPLETE_RECOVERY_MARKER = "npm run recover -- run did not come to its end";

/**
 * The text that marks a cloud resource as belonging to this cluster. Two clusters of one customer may share a project,
 * and then have the same names for all resources that are not named after the cluster.
 */
export function clusterOwnerLabel({ customer, clusterName }: Pick<Plan, "customer" | "clusterName">): string {
  return clusterName === customer ? customer : `${customer} (${clusterName})`;
}

/** The text that starts the description of every Neutron resource that the cluster creates. */
export function resourceDescriptionPrefix(plan: Pick<Plan, "customer" | "clusterName">): string {
  return `ha-cluster ${clusterOwnerLabel(plan)}`;
}
