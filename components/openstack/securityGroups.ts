import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import {
  type FirewallRule,
  type SecurityGroupRuleSource,
  listRuleSources,
  type FirewallZone,
  listFirewallZones,
} from "../../core/plan/firewall.ts";
import type { CloudPlan } from "../../core/plan/plan.ts";
import { resourceDescriptionPrefix } from "../../core/plan/serverMetadata.ts";
import { SECURITY_GROUP_TIMEOUTS } from "./timeouts.ts";

export interface SecurityGroupsArgs {
  plan: CloudPlan;
  /** The resources that must exist before the groups are created. */
  after: pulumi.Resource[];
  /**
   * Resolves when the load balancers' external IP addresses are allocated. All rules and security groups wait for the
   * allocation, except the `lb-external` and `host` groups, which the external ports need.
   */
  addressed: pulumi.Output<unknown>;
}

/** The Neutron security groups: one per firewall zone, with one rule for each allowed protocol, port and source. */
export class SecurityGroups extends pulumi.ComponentResource {
  readonly ids: Record<FirewallZone, pulumi.Output<string>>;
  private readonly addressed: pulumi.Output<pulumi.Resource[]>;

  constructor(name: string, { plan, after, addressed }: SecurityGroupsArgs, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:openstack:SecurityGroups", name, {}, opts);
    this.addressed = addressed.apply((): pulumi.Resource[] => []);
    const group = (zone: FirewallZone): pulumi.Output<string> =>
      new openstack.networking.SecGroup(
        zone,
        { name: `${plan.customer}-${zone}`, description: `${resourceDescriptionPrefix(plan)}: ${zone}` },
        {
          parent: this,
          dependsOn: zone === "lb-external" || zone === "host" ? after : addressed.apply(() => after),
          customTimeouts: SECURITY_GROUP_TIMEOUTS,
        },
      ).id;
    const zones = listFirewallZones(plan.firewall);
    this.ids = Object.fromEntries(zones.map((zone) => [zone, group(zone)])) as typeof this.ids;
    for (const zone of zones) {
      for (const flow of plan.firewall.cloudFlows[zone]!) this.declareFlowRules(zone, flow);
    }
    this.registerOutputs({ ids: this.ids });
  }

  private declareFlowRules(zone: FirewallZone, flow: FirewallRule): void {
    const base = [zone, flow.family, flow.protocol, ...(flow.port === undefined ? [] : [flow.port])].join("-");
    for (const sender of listRuleSources(flow)) {
      const from = sender.zone ?? sender.cidr;
      this.declareRule(from === undefined ? base : `${base}-from-${from}`, zone, flow, sender);
    }
  }

  private declareRule(name: string, zone: FirewallZone, flow: FirewallRule, sender: SecurityGroupRuleSource): void {
    new openstack.networking.SecGroupRule(
      name,
      {
        securityGroupId: this.ids[zone]!,
        direction: "ingress",
        ethertype: flow.family === "ipv4" ? "IPv4" : "IPv6",
        description: flow.why,
        ...toRuleProtocolArgs(flow),
        ...(sender.zone !== undefined && { remoteGroupId: this.ids[sender.zone] }),
        ...(sender.cidr !== undefined && { remoteIpPrefix: sender.cidr }),
      },
      { parent: this, dependsOn: this.addressed, customTimeouts: SECURITY_GROUP_TIMEOUTS },
    );
  }
}

function toRuleProtocolArgs(flow: FirewallRule): { protocol?: string; portRangeMin?: number; portRangeMax?: number } {
  switch (flow.protocol) {
    case "tcp":
    case "udp":
      return { protocol: flow.protocol, portRangeMin: flow.port, portRangeMax: flow.port };
    case "icmp":
      return { protocol: flow.family === "ipv4" ? "icmp" : "ipv6-icmp" };
    case "vrrp":
      return { protocol: "vrrp" };
    case "any":
      return {};
    default:
      return flow.protocol satisfies never;
  }
}
