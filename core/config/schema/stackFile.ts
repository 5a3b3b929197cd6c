import type { z } from "zod";
import {
  booleanSchema,
  docs,
  listOf,
  mapOf,
  multilineStringSchema,
  secret,
  section,
  text,
  wholeNumber,
} from "../../base/fields.ts";
import { imageSchema } from "../../base/serverFields.ts";
import { machinesSchema } from "../../hosts/schema/machines.ts";
import { ownConfigSchema } from "../../hosts/schema/ownConfig.ts";
import { appServersSchema } from "../../tiers/app/schema/appServers.ts";
import { backupSchema } from "../../tiers/backup/schema.ts";
import { certificatesSchema } from "../../tiers/balancer/schema/certificates.ts";
import { haproxySchema } from "../../tiers/balancer/schema/haproxy.ts";
import { loadBalancersSchema } from "../../tiers/balancer/schema/loadBalancers.ts";
import { clientLimitsSchema, servicesSchema } from "../../tiers/balancer/schema/services.ts";
import { vipsSchema } from "../../tiers/balancer/schema/vips.ts";
import { vrrpSchema } from "../../tiers/balancer/schema/vrrp.ts";
import { databaseSchema } from "../../tiers/database/schema.ts";
import { monitoringSchema } from "../../tiers/monitoring/schema.ts";
import { storageSchema } from "../../tiers/storage/schema.ts";
import { storesSchema } from "../../tiers/store/schema.ts";
import { datacentersSchema, quorumRiskSchema } from "./datacenters.ts";

/*
 * The schema of a stack file: keys, types, numeric ranges and constant defaults. Rules that involve several keys or
 * parse a string are in checks/. Defaults that depend on other keys are in build.ts.
 */

const externalNetworkSchema = section(
  "the external network",
  "{ ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }, vipRanges: [203.0.113.96/28] }",
  {
    network: text("the name of the provider's network", "external").default("external").register(docs, {
      description: "The name of the external network in OpenStack",
      effect: "refused",
    }),
    routed: booleanSchema().optional().register(docs, {
      description: "Puts the load balancers behind [a router and floating IPs](clouds.md#routed-network)",
      default: "`false`",
      effect: "refused",
    }),
    ipv4: section("the external IPv4 network", "{ cidr: 203.0.113.0/24, gateway: 203.0.113.1 }", {
      cidr: text("an IPv4 network", "203.0.113.0/24").register(docs, {
        description: "The IPv4 subnet of the external network. With `routed`, a private range for the front network",
        limits: "/16 to /29; with `routed`, /16 to /27",
        effect: "handover: Refused with `routed`",
      }),
      gateway: text("the IPv4 address of the provider's gateway", "203.0.113.1").register(docs, {
        description: "The provider's IPv4 gateway",
        default: "**required** without `routed`",
        limits: "inside `cidr`, but not its first or last address",
        effect: "handover",
      }),
      loadBalancers: listOf(
        text("an IPv4 address, or a range of them", "203.0.113.11-203.0.113.13"),
        "IPv4 addresses or ranges",
      )
        .optional()
        .register(docs, {
          description:
            "A list of the load balancers' own addresses in slot order, which may contain ranges (`FIRST-LAST`) or networks",
          default: "the addresses at offsets 11, 12 and 13 of `cidr`; in a /29, at offsets 2, 3 and 4",
          limits: "inside `cidr`; at least as many as the highest slot; unique; not the gateway or a VIP",
          effect: "handover: Reusing another load balancer's address takes two runs",
        }),
      former: text("an IPv4 network", "192.0.2.0/24").optional().register(docs, {
        description:
          "The previous IPv4 subnet, in which VIPs may remain while you [move to another subnet](change-a-cluster.md#move-to-another-external-subnet)",
        limits: "/16 to /29; must not overlap `cidr`",
        effect: "nothing",
      }),
    }),
    ipv6: section("the external IPv6 prefix", '{ prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }', {
      prefix: text("an IPv6 prefix", '"2001:db8:45::/48"').register(docs, {
        description:
          "The IPv6 prefix. From a /56 or larger, each server gets one /64. In a smaller prefix, a load balancer's address ends in the 32 bits of its IPv4 address",
        default: "none: IPv6 is off",
        limits: "/16 to /64; with `routed`, a /64",
        effect: "handover: With `routed`, remove the old prefix in a separate run",
      }),
      gateway: text("the IPv6 address of the provider's gateway", '"2001:db8:45::1"').register(docs, {
        description: "The provider's IPv6 gateway",
        default: "**required** with `prefix`, except with `routed`",
        limits:
          "a link-local address such as `fe80::1`, or an address inside `prefix` that is neither its first address nor in a server's /64",
        effect: "handover",
      }),
      firstSubnet: text("a /64", '"2001:db8:45:b::/64"').optional().register(docs, {
        description: "The /64 of the first load balancer. The others follow it",
        default: "the /64 at offset 11 of `prefix`",
        limits: "a /64 inside `prefix`, followed by enough /64s for all servers",
        effect: "handover",
      }),
      subnetPool: text("the name of a subnet pool", "public-ipv6").optional().register(docs, {
        description: "The Neutron subnet pool from which the front network gets a /64",
        limits: "only with `routed`, instead of `prefix`",
        effect: "handover: An allocated /64 stays until you remove `external.ipv6`",
      }),
      slaac: booleanSchema().optional().register(docs, {
        description: "Whether Neutron derives the subnet's addresses from MAC addresses",
        default: "`false`",
        limits: "`prefix` is a /64",
        effect: "handover: Change it only with `prefix`",
      }),
      former: text("an IPv6 prefix", '"2001:db8:44::/48"').optional().register(docs, {
        description: "The previous IPv6 prefix, like `ipv4.former`",
        limits: "/16 to /64; must not overlap `prefix`",
        effect: "nothing",
      }),
    }).optional(),
    reserveVips: booleanSchema().default(true).register(docs, {
      description:
        "Whether an unattached Neutron port reserves each VIP. Set `false` if the provider does, and Neutron returns 409",
      effect: "nothing",
    }),
    vipRanges: listOf(text("a range of addresses", "203.0.113.96/28"), "address ranges for VIPs").register(docs, {
      description: "A list of the ranges or single addresses that the provider allows for VIPs",
      default: "**required** without `routed`",
      limits: "inside `cidr`, `prefix` or `former`; an IPv6 range is a /64 or smaller and excludes the gateway",
      effect: "nothing",
    }),
  },
);

const internalNetworkSchema = section("the internal network", "{ cidr: 198.51.100.0/24, vip: 198.51.100.1 }", {
  cidr: text("an IPv4 network", "198.51.100.0/24").register(docs, {
    description: "The internal subnet, used only by this cluster",
    limits: "/25 or larger; must not overlap `external.ipv4.cidr`",
    effect: "handover: It can only be [enlarged](change-a-cluster.md#enlarge-the-internal-network)",
  }),
  vip: text("an IPv4 address of the internal network", "198.51.100.1").register(docs, {
    description:
      "The address at which applications reach the database. Without `gateway`, it is also the servers' default gateway",
    limits: "inside `cidr`, but not its first or last address, or a server's address",
    effect: "restart",
  }),
  gateway: text("an IPv4 address of the internal network", "198.51.100.254").optional().register(docs, {
    description: "The address of a [router for outgoing connections](clouds.md#outgoing-connections)",
    default: "the load balancers route, at `vip`",
    limits: "inside `cidr`, but not at the offsets 7 to 30",
    effect: "refused",
  }),
  builtAs: text("the IPv4 network that the cluster was first deployed with", "198.51.100.0/25")
    .optional()
    .register(docs, {
      description:
        "The original subnet of an enlarged network, which determines the servers' addresses. `ha-cluster plan --pin` writes it",
      default: "the deployed value; for a new cluster, `internal.cidr`",
      limits: "inside `cidr`; /25 or larger",
      effect: "refused",
    }),
});

const ssh = section("a map of SSH settings", "{ user: debian }", {
  user: text("the name of the image's default user", "debian").default("debian").register(docs, {
    description: "The SSH user, with `sudo` rights, who is created if the image lacks it",
    effect: "reload",
  }),
  allowedFrom: listOf(text("a network", "203.0.113.0/24"), "networks", '[0.0.0.0/0, "::/0"]')
    .default(["0.0.0.0/0", "::/0"])
    .register(docs, {
      description:
        "A list of the networks that may connect with SSH. It must include the machine that runs `pulumi up`",
      default: "**required** for a new stack; otherwise anywhere, with a warning",
      limits: "not empty",
      effect: "reload",
    }),
  authorizedKeys: mapOf(
    multilineStringSchema("an operator's public SSH key", "the line of `~/.ssh/id_ed25519.pub`"),
    "a map of operators' public keys by name",
    "{ ann: ssh-ed25519 AAAA… }",
  )
    .optional()
    .register(docs, {
      description: "An operator's public key for every server, which may be a FIDO key",
      limits: "one line, as in `id_ed25519.pub`, without options; no duplicates",
      effect: "reload",
    }),
}).prefault({});

const networkInterface = (example: string) => text("the name of a network interface", example).default(example);

const interfaces = section("a map of network interfaces", "{ external: eth0, internal: eth1, server: eth0 }", {
  external: networkInterface("eth0").register(docs, {
    description: "The load balancers' interface on the external network",
    limits: "at most 15 characters",
    effect: "refused",
  }),
  internal: networkInterface("eth1").register(docs, {
    description: "The load balancers' interface on the internal network",
    limits: "differs from `interfaces.external`",
    effect: "refused",
  }),
  server: networkInterface("eth0").register(docs, {
    description: "The network interface of every server that is not a load balancer",
    effect: "refused",
  }),
}).prefault({});

const secretVersion = () => wholeNumber("the version of a secret", 1, 1_000_000, 2).default(1);

const secretVersions = section("a map of secret version numbers", "{ databasePassword: 2 }", {
  databasePassword: secretVersion().register(docs, {
    description: "Increase it to [rotate](security.md#rotate-secrets) the database's and stores' passwords",
    effect: "restart",
  }),
  vrrpPassword: secretVersion().register(docs, {
    description: "Increase it to rotate the derived VRRP password",
    effect: "handover",
  }),
  sshKey: secretVersion().register(docs, {
    description: "Increase it to rotate the deployment SSH key",
    effect: "reload",
  }),
  hostKeys: secretVersion().register(docs, {
    description: "Increase it by one to rotate the SSH host keys",
    limits: "must alternate between odd and even",
    effect: "reload",
  }),
}).prefault({});

export const stackFileSchema = section("a map of settings", "datacenters: …", {
  customer: text("the customer's name", "acme").optional().register(docs, {
    description: "The prefix of host names, and of server and network names in the cloud",
    default: "the stack's name at the first deployment",
    limits: "at most 31 characters; `<customer>-<group>-<datacenter>-<number>` has at most 63",
    effect:
      "refused: Allowed if `clusterName` keeps the original name and there is no `storage`; applications then restart",
  }),
  clusterName: text("the name that the cluster was created with", "acme").optional().register(docs, {
    description: "The name of the server groups and the database cluster, which cannot be renamed",
    default: "`customer`",
    limits: "at most 31 characters",
    effect: "refused",
  }),
  machines: machinesSchema,
  ownConfig: ownConfigSchema,
  datacenters: datacentersSchema,
  quorumRisk: quorumRiskSchema.optional(),
  acceptSharedZone: booleanSchema().default(false).register(docs, {
    description: "Allows several datacenters in [one availability zone](clouds.md#one-availability-zone)",
    effect: "nothing",
  }),
  external: externalNetworkSchema,
  internal: internalNetworkSchema,
  vips: vipsSchema,
  services: servicesSchema,
  clients: clientLimitsSchema,
  haproxy: haproxySchema,
  certificates: certificatesSchema,
  loadBalancers: loadBalancersSchema,
  appServers: appServersSchema,
  database: databaseSchema,
  backup: backupSchema,
  stores: storesSchema,
  storage: storageSchema,
  vrrp: vrrpSchema,
  ssh,
  monitoring: monitoringSchema,
  interfaces,
  image: imageSchema().default("debian-12").register(docs, {
    description: "The OpenStack [image](clouds.md#debian-releases) for new servers",
    effect: "replace",
  }),
  nameservers: listOf(text("an IPv4 address", "203.0.113.53"), "IPv4 addresses").default([]).register(docs, {
    description:
      "A list of DNS resolvers. If it is empty, servers keep their current ones. They refuse a list of dead resolvers",
    limits: "IPv4 addresses",
    effect: "reload",
  }),
  mayDelete: listOf(text("a server ID", "db-dc3"), "servers that may be deleted").default([]).register(docs, {
    description:
      "A list of the servers (`db-dc3`, `app-dc3-1`), stores (by their key) and `storage` that `pulumi up` may delete with their data",
    limits: "no longer in the stack file, or an application server in `mayReplace`",
    effect: "nothing",
  }),
  mayReplace: listOf(text("a server ID", "lb-dc1"), "servers that may be recreated").default([]).register(docs, {
    description:
      "A list of the servers (`lb-dc1`) that [one change](change-a-cluster.md#permissions-to-delete) may recreate for a new `image`, `bootVolume` or `availabilityZone`",
    limits: "IDs of servers that the stack file defines",
    effect: "nothing",
  }),
  mayDestroy: text("the cluster's name", "acme").optional().register(docs, {
    description: "[Permits `pulumi destroy`](change-a-cluster.md#remove-a-cluster)",
    default: "none: `pulumi destroy` stops before it deletes anything",
    limits: "the cluster's name",
    effect: "nothing",
  }),
  secretVersions,
  rootSecret: secret("the stack's root secret").register(docs, {
    description: "The secret from which the cluster's keys and passwords are derived; **secret**",
    limits: "at least 32 characters; no repeated pattern or sequence; for a new cluster, not a phrase of words",
    effect: "restart",
  }),
  formerRootSecret: secret("the previous root secret").optional().register(docs, {
    description: "The previous root secret, during a [rotation](security.md#rotate-the-root-secret); **secret**",
    effect: "nothing",
  }),
});

/** A stack file that passed schema validation, with constant defaults filled in. */
export type StackFile = z.output<typeof stackFileSchema>;
