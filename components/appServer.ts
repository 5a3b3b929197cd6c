import * as pulumi from "@pulumi/pulumi";
import { SERVER_SCRIPTS_DIR } from "../core/base/file.ts";
import { serversToCreate } from "../core/diff/change.ts";
import type { PlannedAppServer } from "../core/plan/plan.ts";
import { renderFloatingIpRules } from "../core/push/render/nftables.ts";
import { canRegisterHooks } from "./context.ts";
import { selectVipFloatingIps } from "./floatingIpProbes.ts";
import { declareInternalServer, type InternalServerArgs } from "./internalServers.ts";
import type { Machine } from "./machines/machine.ts";
import { declareRemoteCommand, reportCommandWarnings, sudoPrefix } from "./remote.ts";

/**
 * Runs just before a step changes a deployed server: a push, which may restart the application, or the drain before the
 * server is stopped. The step fails if this throws.
 */
export type RestartGuard = (node: PlannedAppServer, step: "push" | "stop") => Promise<void>;

interface AppServerArgs extends InternalServerArgs<PlannedAppServer> {
  restartGuard?: RestartGuard | undefined;
}

function listPeersWithRelease({ node, context: { plan, change } }: AppServerArgs): string[] {
  const members = plan.appServers.filter(({ group }) => group === node.group).map(({ id }) => id);
  return members.filter((id) => change.serversWithRelease.includes(id));
}

function canCopyFromPeer(args: AppServerArgs): boolean {
  const [{ id }, { change }] = [args.node, args.context];
  const isNew = !change.configuredServers.includes(id) || serversToCreate(change).some((each) => each.id === id);
  const failing = [...change.unhealthy, ...change.unreachable];
  return isNew && listPeersWithRelease(args).some((peer) => !failing.includes(peer));
}

/** One application server. */
export class AppServer extends pulumi.ComponentResource {
  /** Completes when the application passes its health check. */
  readonly done: pulumi.Resource;
  readonly node: PlannedAppServer;
  readonly machine: Machine;

  constructor(name: string, args: AppServerArgs, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:AppServer", name, {}, pulumi.mergeOptions(opts, { transformations: addGuardHooks(args) }));
    const { change, releases } = args.context;
    const release = releases[args.node.group];
    const { serversNamed } = args.node;
    const floatingIps = selectVipFloatingIps(args.context);
    const isAlreadyUploaded = change.serversWithRelease.includes(args.node.id);
    if (release?.buildArchive && !isAlreadyUploaded && !canCopyFromPeer(args) && listPeersWithRelease(args).length > 0)
      void pulumi.log.warn(
        `${release.from} is built again for ${args.node.id}, although other servers have its image. Without the first build's cache, the two may differ. To give all servers one build, change a file in that folder.`,
        this,
      );
    const { machine, done } = declareInternalServer(this, args, {
      ...(release && { delivery: { release, isAlreadyUploaded, canCopyFromPeer: canCopyFromPeer(args) } }),
      ...(floatingIps && { floatingIpRules: floatingIps.apply(renderFloatingIpRules) }),
      ...(args.node.isBootstrapNode && {
        bootstrapStep: {
          name: `${serversNamed}-founding`,
          script: "app-founding.sh",
          skipMessage: "the group has a release",
          isBootstrapped: change.bootstrappedGroups.includes(serversNamed),
        },
      }),
    });
    // The state keeps the output of the last push, so report it only in the run that brings the release.
    if (release && !isAlreadyUploaded) reportCommandWarnings(done);
    this.done = done;
    this.node = args.node;
    this.machine = machine;
    this.registerOutputs({ serverId: machine.id, internal: args.node.internal });
  }
}

/** Pulumi calls a hook at the server's turn, and only for the steps that it really runs. */
function addGuardHooks({ node, restartGuard }: AppServerArgs): pulumi.ResourceTransformation[] {
  if (!restartGuard || !canRegisterHooks()) return [];
  const [stop, ...pushes] = ["farewell", "secrets", "config"].map((step) => `${node.id}-${step}`);
  const hook = new pulumi.ResourceHook(`${node.id}-restart-guard`, ({ name }) =>
    restartGuard(node, name === stop ? "stop" : "push"),
  );
  return [
    ({ name, props, opts }) =>
      name === stop || pushes.includes(name)
        ? { props, opts: pulumi.mergeOptions(opts, { hooks: { beforeCreate: [hook], beforeUpdate: [hook] } }) }
        : undefined,
  ];
}

/**
 * Tests the ports that the elections of jobs and singleton workers need, on each existing host. Nothing listens on them
 * until the hosts and the load balancers are deployed.
 */
export function checkElectionPorts(apps: readonly AppServer[], dependsOn: pulumi.Resource[]): pulumi.Resource[] {
  return apps.flatMap((parent) => {
    const { node, machine } = parent;
    const hasElections = Object.keys(node.jobs ?? {}).length > 0 || node.singletonWorkers !== undefined;
    if (!node.host || !hasElections || node.neighbours.length === 0) return [];
    const script = `${sudoPrefix(machine.ssh)}${SERVER_SCRIPTS_DIR}/check-election-ports.sh ${node.neighbours.join(" ")}`;
    return declareRemoteCommand(`${node.id}-election-ports`, { script }, machine, { parent, dependsOn });
  });
}
