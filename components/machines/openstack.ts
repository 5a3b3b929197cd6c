import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import type { Change } from "../../core/diff/change.ts";
import { changesLoadBalancerAddresses } from "../../core/diff/transitions.ts";
import { type InternalServer, type CloudPlan, type PlannedLoadBalancer } from "../../core/plan/plan.ts";
import { planServerGroups } from "../../core/plan/serverGroups.ts";
import type { HostServer, Server } from "../../core/plan/servers.ts";
import type { DerivedSecrets } from "../../core/secrets/derive.ts";
import { HOST_KEY_METADATA_KEY } from "../../core/plan/serverMetadata.ts";
import { attachDataVolume, declareDataVolume } from "../openstack/dataVolume.ts";
import type { FrontNetwork } from "../openstack/frontNetwork.ts";
import { Networks } from "../openstack/networks.ts";
import { SecurityGroups } from "../openstack/securityGroups.ts";
import { NovaServer, type PortArgs } from "../openstack/server.ts";
import type { BeforeServerStopHook, HostMachine, SshConnection, Machine } from "./machine.ts";
import { type FirewallZone, firewallZoneOf } from "../../core/plan/firewall.ts";
import type { PlannedAndDeployedServer } from "../../core/diff/matched.ts";
import { OwnedMachines } from "./owned.ts";
import { recordCluster } from "./dedicated.ts";

/** Servers created in OpenStack, with the networks, security groups and keys that they need. */
export class OpenStackMachines extends OwnedMachines {
  declare protected readonly plan: CloudPlan;
  readonly shared: pulumi.Resource[];
  private readonly networks: Networks;
  private readonly securityGroups: SecurityGroups;
  private readonly serverGroups: Map<string, pulumi.Output<string>>;
  private readonly externalPorts: openstack.networking.Port[] = [];
  private readonly change: Change;
  /** The sequence number of this `pulumi up`, and whether it uses `--target` and so configures no server. */
  private readonly run: { number: number; inPart: boolean };
  private readonly front?: FrontNetwork;

  constructor(
    name: string,
    plan: CloudPlan,
    change: Change,
    run: { number: number; inPart: boolean },
    secrets: DerivedSecrets,
    parent: pulumi.Resource,
    front?: FrontNetwork,
  ) {
    super(plan, secrets);
    this.change = change;
    this.run = run;
    this.front = front;
    // A first deployment creates the load balancers' external ports early, to fail fast if an IP address is in use.
    const addressed = pulumi.output(change.isFirstDeployment ? waitForResourceCreation(this.externalPorts) : undefined);
    const { enablesPortSecurity } = change;
    this.networks = new Networks(`${name}-networks`, { plan, front, addressed, enablesPortSecurity }, { parent });
    const after = this.networks.reserved;
    this.securityGroups = new SecurityGroups(`${name}-security-groups`, { plan, after, addressed }, { parent });
    this.serverGroups = declareServerGroups(plan, { parent, dependsOn: addressed.apply(() => after) });
    if (plan.hosts) this.records.push(recordCluster(name, plan, parent));
    this.shared = [this.networks, this.securityGroups, ...(front ? [front] : [])];
  }

  /** Complete only after the load balancers are declared, because it includes their floating IPs. */
  get knownHosts(): pulumi.Output<string[]> {
    return pulumi.output(this.front?.floatingIps ?? {}).apply((floatingIps) => this.listKnownHosts(floatingIps));
  }

  loadBalancer(
    node: PlannedLoadBalancer,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
    dependencies: pulumi.Resource[],
  ): Machine {
    const ports = [this.externalPort(node, dependencies), this.internalPort("lb-internal", node, node.internalPairs)];
    return this.declarePublicServer(node, node.external.ipv4, ports, before, parent);
  }

  host(node: HostServer, before: BeforeServerStopHook, parent: pulumi.Resource): HostMachine {
    const { externalId: networkId, externalMtu: mtu, externalSubnet4Id: subnetId } = this.networks;
    const own: PortArgs = {
      ...{ name: "external", interfaceName: "", networkId, mtu, allowedAddresses: [], waitsFor: [] },
      securityGroup: this.securityGroups.ids.host,
      fixedIps: [{ subnetId, ipAddress: node.address }],
    };
    const balancer = this.plan.loadBalancers.find(({ datacenter }) => datacenter === node.datacenter);
    const ports = balancer ? [own, { ...this.externalPort(balancer, []), owner: balancer }] : [own];
    const { server, ...machine } = this.declarePublicServer(node, node.address, ports, before, parent);
    const port = server.ports[1];
    return {
      ...machine,
      instance: server.instance,
      ...(port && {
        balancerPort: {
          macAddress: port.macAddress,
          mtu,
          declareFloatingIp: (owner) => this.front!.declareFloatingIp(balancer!.external.ipv4, port.id, owner),
        },
      }),
    };
  }

  /** Declares a server that SSH reaches directly, at the address of its first port. */
  private declarePublicServer(
    node: Server,
    address: string,
    ports: PortArgs[],
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
  ): Machine & { server: NovaServer } {
    const declareAt = (host: pulumi.Input<string>) =>
      this.declareServer(node, ports, this.connectionTo(node.id, { host }), before, parent);
    if (!this.front) return declareAt(address);
    // Declaring the server and its ports needs the SSH host. That host is a floating IP, which needs the external port,
    // so the host is resolved afterwards.
    const [host, resolveHost] = pulumi.deferredOutput<string>();
    const machine = declareAt(host);
    resolveHost(this.front.declareFloatingIp(address, machine.server.ports[0]!.id, parent));
    return machine;
  }

  internalServer(
    node: InternalServer,
    jump: SshConnection | undefined,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
  ): Machine {
    const ssh = this.connectionTo(node.id, { host: node.internal, ...(jump && { jump }) });
    const vips = node.role === "storage" && node.volume ? [this.plan.storage!.vip] : [];
    return this.declareServer(node, [this.internalPort(firewallZoneOf(node), node, vips)], ssh, before, parent);
  }

  private externalPort(node: PlannedLoadBalancer, dependencies: pulumi.Resource[]): PortArgs {
    const { networks, securityGroups } = this;
    const isSlaac = this.plan.external.ipv6?.slaac === true;
    return {
      name: "external",
      interfaceName: node.externalInterface,
      networkId: networks.externalId,
      mtu: networks.externalMtu,
      securityGroup: securityGroups.ids["lb-external"],
      fixedIps: [
        { subnetId: networks.externalSubnet4Id, ipAddress: node.external.ipv4 },
        ...(networks.externalSubnet6Id && node.external.ipv6 !== undefined
          ? [{ subnetId: networks.externalSubnet6Id, ...(!isSlaac && { ipAddress: node.external.ipv6 }) }]
          : []),
      ],
      macAddress: node.macAddress,
      allowedAddresses: node.externalPairs,
      // addPortAddresses() has already added the new IP addresses to this Neutron port. Pulumi's update removes the
      // old addresses, so it waits until the rollout reaches this load balancer.
      waitsFor: changesLoadBalancerAddresses(this.change.transitions[node.id]) ? dependencies : [],
    };
  }

  private internalPort(zone: FirewallZone, node: Server, allowedAddresses: string[]): PortArgs {
    return {
      name: "internal",
      interfaceName: node.internalInterface,
      networkId: this.networks.internalId!,
      mtu: this.networks.internalMtu!,
      securityGroup: this.securityGroups.ids[zone]!,
      fixedIps: [{ subnetId: this.networks.internalSubnetId(node.internal), ipAddress: node.internal }],
      allowedAddresses,
      waitsFor: [],
    };
  }

  private declareServer(
    node: Server,
    ports: PortArgs[],
    ssh: SshConnection,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
  ): Machine & { server: NovaServer } {
    const isThisServer = ({ planned }: PlannedAndDeployedServer): boolean => planned.id === node.id;
    const { replaced, recreatedUnfinished, postponed, kept, images, firstHostKeys } = this.change;
    const isProtected = this.change.protectedServers.includes(node.id);
    const { image } = node;
    if (image === undefined) throw new Error(`${node.id} has no image`);
    const prerequisites = before(ssh);
    const isReplaced = replaced.some(isThisServer);
    // Resizing a volume does not wait for the rollout, because DRBD can grow only after both volumes have grown.
    const volume = declareDataVolume(this.plan, node, isReplaced, {
      parent,
      dependsOn: isReplaced ? prerequisites : [],
    });
    const server = new NovaServer(
      node.id,
      {
        plan: this.plan,
        server: node,
        imageId: images[image],
        hostKey: this.secrets.firstHostKey(node.id, this.run.number),
        user: this.plan.sshUser,
        publicKey: this.secrets.clientKey().publicKey,
        serverGroup: this.serverGroups.get(node.id),
        ports,
        held: isProtected,
        // A server that `ha-cluster replace` recreates also gets the current settings of the stack file.
        mayRecreate:
          [...replaced, ...recreatedUnfinished].some(isThisServer) || (kept.some(isThisServer) && !isProtected),
        defersResize: postponed.some(isThisServer),
        before: volume ? [...prerequisites, volume] : prerequisites,
      },
      { parent },
    );
    const { serverId, metadata } = server;
    if (node.role === "load-balancer" || node.role === "host") this.externalPorts.push(server.ports[0]!);
    const machine = {
      server,
      id: serverId,
      ssh,
      volumeArguments: volume && attachDataVolume(node.id, volume, server.instance, parent),
    };
    if (this.run.inPart || pulumi.runtime.isDryRun()) return machine;
    // Detect a recreated server by its Nova ID: `pulumi up --replace` and `--refresh` recreate servers that
    // `this.change` does not list.
    const deployedId = [...kept, ...this.change.unfinished].find(isThisServer)?.current.machine;
    const firstHostKey = pulumi
      .all([serverId, metadata])
      .apply(([id, novaMetadata]) =>
        id === deployedId ? firstHostKeys[node.id] : (novaMetadata?.[HOST_KEY_METADATA_KEY] as string | undefined),
      );
    return { ...machine, firstHostKey };
  }
}

/**
 * Resolves when the resources are created. It is a promise because an output would record a dependency in the state,
 * and in later runs a port may itself wait for the rollout.
 *
 * @param resources filled while the cluster is declared, and read afterwards
 */
function waitForResourceCreation(resources: readonly pulumi.Resource[]): Promise<void> {
  return new Promise((resolve) => {
    queueMicrotask(() => pulumi.all(resources.map(({ urn }) => urn)).apply(() => resolve()));
  });
}

/** Declares the Nova server groups, and returns the ID of each server's group by server ID. */
function declareServerGroups(
  plan: CloudPlan,
  options: pulumi.CustomResourceOptions,
): Map<string, pulumi.Output<string>> {
  return new Map(
    planServerGroups(plan).flatMap(({ name, policy, members }) => {
      const args = { name: `${plan.clusterName}-${name}`, policies: [policy] };
      const group = new openstack.compute.ServerGroup(`group-${name}`, args, {
        ...options,
        // Deleting the group first could delete its servers.
        deleteBeforeReplace: false,
      });
      return members.map(({ id }) => [id, group.id] as const);
    }),
  );
}
