import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { networkContainsIp, parseIp } from "../../core/config/ip.ts";
import { internalSubnets, parseNetworkOrThrow, findInternalSubnet } from "../../core/plan/addresses.ts";
import { listReservedVips } from "../../core/tiers/balancer/plan/addressPairs.ts";
import type { CloudPlan } from "../../core/plan/plan.ts";
import { resourceDescriptionPrefix } from "../../core/plan/serverMetadata.ts";
import { declareNetwork } from "./declareNetwork.ts";
import type { FrontNetwork } from "./frontNetwork.ts";
import { NEUTRON_TIMEOUTS } from "./timeouts.ts";
import { vipPortName } from "../../core/state/resources.ts";

export interface NetworksArgs {
  plan: CloudPlan;
  /** The network to use instead of the provider's. Required with `external.routed`. */
  front?: FrontNetwork;
  /** Resolves when the load balancers' external addresses are allocated. */
  addressed: pulumi.Output<unknown>;
  /** Whether to enable port security on the internal network, whatever the cloud's default. */
  enablesPortSecurity?: boolean;
}

/**
 * Looks up the provider's external network, reserves the VIPs in it, and creates the cluster's internal network. As in
 * Octavia, an unattached port reserves each VIP; otherwise Neutron could silently allocate the address to another
 * server. The reservations come first, so that a VIP that is taken fails a first run before anything else is created.
 */
export class Networks extends pulumi.ComponentResource {
  readonly externalId: pulumi.Output<string>;
  readonly externalMtu: pulumi.Output<number>;
  readonly externalSubnet4Id: pulumi.Output<string>;
  /** The Neutron ID of the external IPv6 subnet. Absent if `external.ipv6` is not configured. */
  readonly externalSubnet6Id?: pulumi.Output<string>;
  /** Absent in the compact layout, whose internal network is an overlay. */
  readonly internalId?: pulumi.Output<string>;
  readonly internalMtu?: pulumi.Output<number>;
  /** The unattached Neutron ports that reserve the VIPs. */
  readonly reserved: pulumi.Resource[];
  private readonly internalSubnets: [cidr: string, id: pulumi.Output<string>][] = [];

  private readonly internal: CloudPlan["internal"];

  constructor(
    name: string,
    { plan, front, addressed, enablesPortSecurity = false }: NetworksArgs,
    opts?: pulumi.ComponentResourceOptions,
  ) {
    super("ha-cluster:openstack:Networks", name, {}, opts);
    const parent = { parent: this };
    const { external, internal } = plan;

    const externalNetwork = front?.network ?? openstack.networking.getNetworkOutput({ name: external.network }, parent);
    this.externalId = externalNetwork.id;
    this.externalMtu = pulumi.output(externalNetwork.mtu).apply(Number);
    const findSubnet = (cidr: string) =>
      openstack.networking.getSubnetOutput({ networkId: this.externalId, cidr }, parent);
    const external4 = front ? { ...front.ipv4, dnsNameservers: plan.nameservers } : findSubnet(external.ipv4.cidr);
    this.externalSubnet4Id = external4.id;
    if (external.ipv6) this.externalSubnet6Id = (front?.ipv6 ?? findSubnet(external.ipv6.prefix)).id;

    this.reserved = listReservedVips(plan).map((address) => {
      const port = this.reserveVip(address, plan);
      if (!address.includes(":")) front?.declareFloatingIp(address, port.id, this);
      return port;
    });

    this.internal = internal;
    if (plan.hosts) {
      this.registerOutputs({ externalId: this.externalId });
      return;
    }
    const internalNetwork = declareNetwork("internal", plan, enablesPortSecurity, {
      ...parent,
      dependsOn: addressed.apply(() => this.reserved),
    });
    for (const [index, cidr] of internalSubnets(internal).entries()) {
      const subnetName = index === 0 ? "internal-ipv4" : `internal-ipv4-${index + 1}`;
      const { id } = new openstack.networking.Subnet(
        subnetName,
        {
          name: `${plan.customer}-${subnetName}`,
          description: resourceDescriptionPrefix(plan),
          networkId: internalNetwork.id,
          ipVersion: 4,
          cidr,
          // Nova configures the subnet's gateway on every server, so a load balancer would route its replies to the
          // internet through another one. Internal servers get their gateway from their user data.
          noGateway: true,
          enableDhcp: false,
          dnsNameservers: plan.nameservers.length > 0 ? plan.nameservers : external4.dnsNameservers,
        },
        { ...parent, customTimeouts: NEUTRON_TIMEOUTS },
      );
      const hasRouter = front !== undefined && internal.gateway !== undefined;
      this.internalSubnets.push([cidr, hasRouter ? this.attachRouter(plan, front, internalNetwork.id, id) : id]);
    }
    this.internalId = internalNetwork.id;
    this.internalMtu = internalNetwork.mtu;
    this.registerOutputs({ externalId: this.externalId, internalId: this.internalId });
  }

  /**
   * Gives the front network's router a port at `internal.gateway`. Neutron needs an explicit port for a subnet without
   * a gateway. Returns the subnet's ID once it is attached, so that no server boots before it has a way out.
   */
  private attachRouter(
    plan: CloudPlan,
    { routerId }: FrontNetwork,
    networkId: pulumi.Output<string>,
    subnetId: pulumi.Output<string>,
  ): pulumi.Output<string> {
    const options = { parent: this, customTimeouts: NEUTRON_TIMEOUTS };
    const port = new openstack.networking.Port(
      "internal-gateway",
      {
        name: `${plan.customer}-internal-gateway`,
        description: resourceDescriptionPrefix(plan),
        networkId,
        noSecurityGroups: true,
        fixedIps: [{ subnetId, ipAddress: plan.internal.gateway }],
      },
      options,
    );
    const { id } = new openstack.networking.RouterInterface("internal-gateway", { routerId, portId: port.id }, options);
    return id.apply(() => subnetId);
  }

  private reserveVip(address: string, plan: CloudPlan): openstack.networking.Port {
    return new openstack.networking.Port(
      vipPortName(address),
      {
        name: `${plan.customer}-vip-${address}`,
        description: resourceDescriptionPrefix(plan),
        networkId: this.externalId,
        adminStateUp: false,
        noSecurityGroups: true,
        fixedIps: [{ subnetId: this.externalSubnetId(address, plan.external), ipAddress: address }],
      },
      { parent: this, customTimeouts: NEUTRON_TIMEOUTS },
    );
  }

  private externalSubnetId(address: string, { ipv4, ipv6 }: CloudPlan["external"]): pulumi.Output<string> {
    const former = [ipv4.former, ipv6?.former].find((cidr) => cidr !== undefined && isInCidr(address, cidr));
    if (former === undefined) return address.includes(":") ? this.externalSubnet6Id! : this.externalSubnet4Id;
    const { id } = openstack.networking.getSubnetOutput({ networkId: this.externalId, cidr: former }, { parent: this });
    return id;
  }

  /** Returns the id of the subnet that contains this internal address. */
  internalSubnetId(address: string): pulumi.Output<string> {
    const cidr = findInternalSubnet(this.internal, address);
    return this.internalSubnets.find(([each]) => each === cidr)![1];
  }
}

function isInCidr(address: string, cidr: string): boolean {
  return networkContainsIp(parseNetworkOrThrow(cidr), parseIp(address)!);
}
