import * as pulumi from "@pulumi/pulumi";
import { SERVER_SCRIPTS_DIR } from "../core/base/file.ts";
import { sortForUpdate } from "../core/diff/zoneMoves.ts";
import type { HostServer } from "../core/plan/servers.ts";
import { OVERLAY_PORTS } from "../core/tiers/compact/plan/hosts.ts";
import type { ClusterContext, PrerequisiteResources, ServerOrder } from "./context.ts";
import { prepareServerForStop } from "./decommission.ts";
import type { BeforeServerStopHook, HostMachine } from "./machines/machine.ts";
import { planPushOrder, pushToServer } from "./push.ts";
import { declareRemoteCommand, sudoPrefix } from "./remote.ts";

interface HostSource {
  /** The declared hosts, by datacenter. */
  hosts: Map<string, Host>;
  host(node: HostServer, before: BeforeServerStopHook, parent: pulumi.Resource): HostMachine;
}

interface HostArgs extends ServerOrder {
  context: ClusterContext;
  machines: HostSource;
  node: HostServer;
}

/** The machine that runs all servers of one datacenter in the compact layout. */
export class Host extends pulumi.ComponentResource {
  readonly node: HostServer;
  readonly machine: HostMachine;
  /** Completes when the host can run guests. */
  readonly done: pulumi.Resource;
  /** After these, its guests can also reach those of the other hosts. */
  readonly ready: PrerequisiteResources;
  private readonly publicKey: pulumi.Output<string>;

  constructor(name: string, { context, machines, node, ...order }: HostArgs, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:Host", name, {}, opts);
    const parent = { parent: this };
    const machine = machines.host(node, (ssh) => prepareServerForStop(node, ssh, context, parent, order.gate), this);
    this.node = node;
    this.machine = machine;
    this.done = pushToServer(
      node.id,
      {
        role: node.role,
        machine,
        scripts: context.scripts(node),
        change: context.change,
        configAuthor: context.signatures[node.id],
        ...context.content(node),
      },
      parent,
      planPushOrder(node.id, machine, context, order),
    );
    this.ready = [this.done];
    const key = declareRemoteCommand(`${node.id}-overlay-key`, { script: this.formatCommand("key") }, machine, {
      ...parent,
      dependsOn: this.done,
    });
    this.publicKey = pulumi.unsecret(key.stdout).apply((text) => text.trim());
    this.registerOutputs({ serverId: machine.id, address: node.address });
  }

  /** Makes two hosts trust each other, and checks that they can exchange packets. */
  connect(other: Host): void {
    const connected = other.addPeer(this, this.addPeer(other));
    for (const { ready } of [this, other]) ready.push(connected);
  }

  /** @param reverse the step in which the peer has added this host */
  private addPeer({ node: { slot, address }, publicKey }: Host, reverse?: pulumi.Resource): pulumi.Resource {
    const { machine } = this;
    const add = this.formatCommand(`add-peer ${slot} ${address}:${OVERLAY_PORTS.wireguard}`);
    const check = reverse ? ` && ${this.formatCommand(`await-peer ${slot}`)}` : "";
    // With this host's own key in its text, the command runs again after a reinstallation.
    const script = pulumi.interpolate`${add} ${publicKey}${check} # ${this.publicKey}`;
    return declareRemoteCommand(
      `${this.node.id}-peer-${slot}`,
      { script, onDelete: this.formatCommand(`remove-peer ${slot}`) },
      machine,
      { parent: this, dependsOn: reverse ?? [], deletedWith: machine.instance },
    );
  }

  private formatCommand(args: string): string {
    return `${sudoPrefix(this.machine.ssh)}${SERVER_SCRIPTS_DIR}/host.sh ${args}`;
  }
}

/**
 * Declares the hosts and their overlay. Deployed hosts change one at a time, and new ones side by side.
 *
 * @param place decides what a host really waits for
 */
export function declareHosts(
  context: ClusterContext,
  machines: HostSource,
  dependencies: PrerequisiteResources,
  place: (node: HostServer, order: ServerOrder, declare: (order: ServerOrder) => Host) => Host,
  parent: pulumi.Resource,
): Host[] {
  const { plan, change } = context;
  let previous = dependencies;
  const hosts = sortForUpdate(plan.hosts!, change).map((node) => {
    const isDeployed = change.protectedServers.includes(node.id);
    const planned = { reachable: dependencies, gate: isDeployed ? previous : dependencies };
    const host = place(node, planned, (order) => new Host(node.id, { context, machines, node, ...order }, { parent }));
    if (isDeployed) previous = [host.done];
    machines.hosts.set(node.datacenter, host);
    return host;
  });
  const bySlot = hosts.toSorted((a, b) => a.node.slot - b.node.slot);
  for (const [index, host] of bySlot.entries()) for (const other of bySlot.slice(index + 1)) host.connect(other);
  return hosts;
}
