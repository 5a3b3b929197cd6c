import * as pulumi from "@pulumi/pulumi";
import { HA_CLUSTER_TYPE } from "../core/state/resources.ts";
import type { ClusterOutputs, DeclaredCluster } from "./declareCluster.ts";
import type { HaClusterArgs } from "./haClusterArgs.ts";
import { requireSuccess } from "./failUnfinishedRun.ts";
import { readDeployedState } from "./loadStack.ts";
import { failOnProblems } from "./report.ts";
import { resolveInputs } from "./resolveInputs.ts";
import { runCluster } from "./runCluster.ts";

const SUPPORTED_OPTIONS = [
  "parent",
  "dependsOn",
  "protect",
  "provider",
  "providers",
  "aliases",
  "hooks",
  "transforms",
  "transformations",
] as const;

/** The resource options that a cluster accepts. `protect` blocks `pulumi destroy`, but not the cluster's own changes. */
export type HaClusterOptions = Pick<pulumi.ComponentResourceOptions, (typeof SUPPORTED_OPTIONS)[number]>;

/**
 * A highly available cluster: load balancers, application servers, a database and stores. A stack can have only one.
 * Its outputs resolve once all servers are configured.
 *
 * @example
 * ```ts
 * const cluster = new HaCluster("shop", { rootSecret: config.requireSecret("rootSecret"), datacenters, … });
 * export const address = cluster.vips["www"].ipv4;
 * ```
 */
export class HaCluster extends pulumi.ComponentResource {
  /** The VIPs by name and address family. These are the addresses to put in DNS. */
  readonly vips: pulumi.Output<ClusterOutputs["vips"]>;
  /** The URLs of every service. */
  readonly urls: pulumi.Output<string[]>;
  /** Every server with its addresses, by host name. */
  readonly servers: pulumi.Output<ClusterOutputs["servers"]>;
  /** The addresses that HAProxy listens on, by load balancer. */
  readonly listeners: pulumi.Output<Record<string, string[]>>;
  /** The command that logs in to each server with `sshPrivateKey`. */
  readonly ssh: pulumi.Output<Record<string, string>>;
  /** The private key that logs in to every server. It is a secret. */
  readonly sshPrivateKey: pulumi.Output<string>;
  /** The servers' host keys, as lines for known_hosts(5). */
  readonly sshKnownHosts: pulumi.Output<string[]>;
  /** With two datacenters, what the loss of one can stop, and who accepted that risk. */
  readonly quorumRisk: pulumi.Output<string | undefined>;

  // With `#`, Pulumi doesn't see the field if the whole component is exported.
  readonly #declared: Promise<DeclaredCluster | undefined>;

  constructor(name: string, args: HaClusterArgs, opts: HaClusterOptions = {}) {
    refuseUnsupportedOptions(name, opts);
    // The arguments are not the component's inputs, because Pulumi would store secrets given as strings unencrypted.
    const dependsOn = pulumi.output(args).apply(() => []);
    super(HA_CLUSTER_TYPE, name, {}, pulumi.mergeOptions(opts, { dependsOn }));
    this.#declared = requireSuccess("the cluster has not been declared", this.declare(args, opts));

    const select = <Key extends keyof ClusterOutputs>(key: Key) =>
      pulumi.output(
        this.#declared.then((cluster) => cluster?.done.urn.apply(() => cluster.outputs[key]) ?? pulumi.unknown),
      ) as pulumi.Output<pulumi.Unwrap<ClusterOutputs[Key]>>;
    this.vips = select("vips");
    this.urls = select("urls");
    this.servers = select("servers");
    this.listeners = select("listeners");
    this.ssh = select("ssh");
    this.sshPrivateKey = select("sshPrivateKey");
    this.sshKnownHosts = select("sshKnownHosts");
    this.quorumRisk = select("quorumRisk");
  }

  /** Resources that depend on this one wait for this method before they list its children. */
  protected override async initialize(): Promise<void> {
    // The base class calls this before the constructor above has run.
    await Promise.resolve();
    // The commands read these outputs, which are therefore saved even if a server then fails.
    this.registerOutputs({ ...(await this.#declared)?.outputs });
  }

  private async declare(args: HaClusterArgs, { dependsOn }: HaClusterOptions): Promise<DeclaredCluster | undefined> {
    // The URN resolves after the dependencies, which may create what the checks look for.
    await resolveInputs(this.urn);
    const { value, unknownKeys, problems } = await resolveInputs(args);
    failOnProblems(problems);
    const provider = await readProviderSettings(this.getProvider("openstack:index:Provider"));
    if (pulumi.containsUnknowns(provider)) unknownKeys.push("the OpenStack provider's configuration");
    if (unknownKeys.length > 0) {
      const cause = `Cannot plan the cluster until other resources have changed. Not known yet: ${unknownKeys.join(", ")}.`;
      return this.postpone(
        cause,
        `${cause} Nothing was changed. To deploy without a preview, run: pulumi up --skip-preview`,
      );
    }
    // `__protect` includes the protection that is inherited from a parent.
    const isProtected = (this as { __protect?: boolean }).__protect === true;
    try {
      return await runCluster({ config: value as Record<string, unknown>, provider, parent: this, isProtected });
    } catch (error) {
      if (!pulumi.RunError.isInstance(error) || !(await hasUncreatedResource(dependsOn))) throw error;
      return this.postpone(
        `The cluster's checks fail before its dependencies are created:\n${error.message}`,
        error.message,
      );
    }
  }

  /** Leaves a new cluster out of this run. A deployed one fails the run instead, or Pulumi would delete it. */
  private async postpone(warning: string, error: string): Promise<undefined> {
    const { componentUrns } = await readDeployedState(pulumi.getStack());
    if (Object.keys(componentUrns).length > 0) throw new pulumi.RunError(error);
    await pulumi.log.warn(
      `${warning}\nThis preview leaves the cluster out. \`pulumi up\` checks it, and then creates it.`,
      this,
    );
    return undefined;
  }
}

function refuseUnsupportedOptions(name: string, opts: object): void {
  const supported: readonly string[] = SUPPORTED_OPTIONS;
  const others = Object.entries(opts).filter(([key, value]) => value !== undefined && !supported.includes(key));
  if (others.length > 0)
    throw new pulumi.RunError(
      `HaCluster ${name} does not support the resource option ${others.map(([key]) => key).join(" or ")}. Use only these: ${supported.join(", ")}.`,
    );
}

/** Returns the arguments of an explicit provider. In a preview, some may be `pulumi.unknown`. */
async function readProviderSettings(provider?: pulumi.ProviderResource): Promise<Record<string, unknown> | undefined> {
  if (!provider) return undefined;
  const settings = Object.entries(provider).filter(([key, value]) => key !== "id" && pulumi.Output.isInstance(value));
  // In a preview, `apply` cannot tell an unknown argument from an omitted one.
  const read = (output: unknown) => (output as { promise: (withUnknowns: true) => Promise<unknown> }).promise(true);
  return Object.fromEntries(await Promise.all(settings.map(async ([key, value]) => [key, await read(value)] as const)));
}

async function hasUncreatedResource(dependsOn: HaClusterOptions["dependsOn"]): Promise<boolean> {
  const ids = pulumi
    .all([dependsOn ?? []])
    .apply((all) => all.flat().map((each) => (each as pulumi.CustomResource).id));
  return (await resolveInputs(ids)).unknownKeys.length > 0;
}
