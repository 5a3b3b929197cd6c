import type * as pulumi from "@pulumi/pulumi";

/**
 * The options for every function of the OpenStack provider, so that the checks ask the cloud that the cluster is in.
 * runCluster.ts sets them, which is safe because a program has only one cluster.
 */
export const lookupOptions: Pick<pulumi.InvokeOptions, "parent"> = {};
