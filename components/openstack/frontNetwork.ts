import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { formatIp, nthIp } from "../../core/config/ip.ts";
import { parseNetworkOrThrow } from "../../core/plan/addresses.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { resourceDescriptionPrefix } from "../../core/plan/serverMetadata.ts";
import { declareNetwork } from "./declareNetwork.ts";
import { NEUTRON_TIMEOUTS } from "./timeouts.ts";
import { floatingIpName } from "../../core/state/resources.ts";

/**
 * The load balancers' own network with `external.routed`, and its router to the provider's network. Neutron lets a
 * project choose addresses and allowed address pairs only on a network that the project owns.
 */
export class FrontNetwork extends pulumi.ComponentResource {
  readonly network: openstack.networking.Network;
  /** The subnets. Each `id` resolves once the subnet is attached to the router, which a floating IP requires. */
  readonly ipv4: Pick<openstack.networking.Subnet, "id" | "cidr">;
  readonly ipv6?: Pick<openstack.networking.Subnet, "id" | "cidr">;
  readonly routerId: pulumi.Output<string>;
  /** The floating IPs declared so far, by private address. */
  readonly floatingIps: Record<string, pulumi.Output<string>> = {};
  private readonly plan: Plan;

  constructor(name: string, plan: Plan, enablesPortSecurity = false, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:openstack:FrontNetwork", name, {}, opts);
    this.plan = plan;
    const { network, ipv4, ipv6, routed } = plan.external;
    const parent = { parent: this };
    const options = { ...parent, customTimeouts: NEUTRON_TIMEOUTS };
    const labels = (suffix: string) => ({
      name: `${plan.customer}-${suffix}`,
      description: resourceDescriptionPrefix(plan),
    });

    this.network = declareNetwork("front", plan, enablesPortSecurity, parent);
    const externalNetworkId = openstack.networking.getNetworkOutput({ name: network }, parent).id;
    const router = new openstack.networking.Router(
      "front-router",
      { ...labels("front-router"), adminStateUp: true, externalNetworkId },
      options,
    );
    this.routerId = router.id;
    const declareSubnet = (ipVersion: 4 | 6, args: Partial<openstack.networking.SubnetArgs>) => {
      const subnetName = `front-ipv${ipVersion}`;
      const { id, cidr } = new openstack.networking.Subnet(
        subnetName,
        { ...labels(subnetName), networkId: this.network.id, ipVersion, enableDhcp: false, ...args },
        { ...options, ignoreChanges: ["subnetpoolId", "prefixLength"] },
      );
      const attachment = new openstack.networking.RouterInterface(
        subnetName,
        { routerId: router.id, subnetId: id },
        options,
      );
      return { id: attachment.subnetId, cidr };
    };

    const addressAt = (offset: bigint): string => formatIp(nthIp(parseNetworkOrThrow(ipv4.cidr), offset));
    this.ipv4 = declareSubnet(4, {
      cidr: ipv4.cidr,
      gatewayIp: ipv4.gateway,
      dnsNameservers: plan.nameservers,
      // Keep Neutron's own ports, such as a distributed router's, below the load balancers' addresses.
      allocationPools: [{ start: addressAt(2n), end: addressAt(10n) }],
    });
    if (routed?.subnetPool !== undefined) {
      const pool = openstack.networking.getSubnetPoolOutput({ name: routed.subnetPool, ipVersion: 6 }, parent);
      this.ipv6 = declareSubnet(6, { subnetpoolId: pool.id, prefixLength: 64 });
    } else if (ipv6) {
      this.ipv6 = declareSubnet(6, { cidr: ipv6.prefix, gatewayIp: ipv6.gateway });
    }
    this.registerOutputs({});
  }

  /** Declares a floating IP and returns its address. The address stays the same if the port is recreated. */
  declareFloatingIp(fixedIp: string, portId: pulumi.Input<string>, parent: pulumi.Resource): pulumi.Output<string> {
    const description = `${resourceDescriptionPrefix(this.plan)}: ${fixedIp}`;
    const { address } = new openstack.networking.FloatingIp(
      floatingIpName(fixedIp),
      { pool: this.plan.external.network, description, portId, fixedIp },
      // `pool` is the network's name. If the provider renames the network, the address must not be released.
      { parent, customTimeouts: NEUTRON_TIMEOUTS, ignoreChanges: ["pool"] },
    );
    this.floatingIps[fixedIp] = address;
    return address;
  }
}
