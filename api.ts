import type { z } from "zod";
import type { stackFileSchema } from "./core/config/schema/stackFile.ts";
import type { ClusterOutputs } from "./program/declareCluster.ts";
import { failUnfinishedRun, requireSuccess } from "./program/failUnfinishedRun.ts";
import { runCluster } from "./program/runCluster.ts";

// On import, because a program can also stall before it declares its cluster.
failUnfinishedRun();

export { HaCluster, type HaClusterOptions } from "./program/haCluster.ts";
export type { HaClusterArgs } from "./program/haClusterArgs.ts";
export type { ClusterOutputs };

/** The `ha-cluster:*` keys of a stack file, without the `ha-cluster:` prefix. docs/configuration.md describes them. */
export type ClusterConfig = Omit<Keys, "backup" | "monitoring"> & {
  backup?: Keys["backup"] | "none";
  monitoring?: Omit<Monitoring, "alerts"> & { alerts?: Monitoring["alerts"] | "none" };
};

type Keys = z.input<typeof stackFileSchema>;
type Monitoring = NonNullable<Keys["monitoring"]>;

/** The configuration of a cluster behind a router and floating IPs; see docs/clouds.md. */
export type RoutedClusterConfig = Omit<ClusterConfig, "external"> & {
  external: {
    routed: true;
    network?: string;
    ipv4: { cidr: string };
    ipv6?: { subnetPool: string } | { prefix: string };
  };
};

export interface CreateClusterArgs {
  /**
   * The cluster's configuration. By default it is read from the `ha-cluster:*` keys of the stack file.
   *
   * Pass secrets as strings, from `pulumi.Config.require` for example. They are encrypted in the Pulumi state. To pass
   * Outputs, use `HaCluster` instead.
   */
  config?: ClusterConfig | RoutedClusterConfig;
}

/**
 * Declares a cluster in the current Pulumi stack. Call it at most once per stack.
 *
 * It validates the configuration and compares it with the deployed state before declaring any resource. Export everything
 * that it returns as stack outputs, because the `ha-cluster` commands read them.
 *
 * @example
 * ```ts
 * import { createCluster } from "ha-cluster";
 *
 * export = async () => {
 *   const cluster = await createCluster();
 *   return { ...cluster, address: cluster.vips["www"]?.ipv4 };
 * };
 * ```
 *
 * @throws a `pulumi.RunError` that lists the problems, if the configuration is invalid or the change is unsafe
 */
export async function createCluster({ config }: CreateClusterArgs = {}): Promise<ClusterOutputs> {
  return (await requireSuccess("the cluster has not been declared", runCluster({ config }))).outputs;
}
