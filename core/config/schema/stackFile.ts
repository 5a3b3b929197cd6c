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
import { IMAGE_EFFECT, imageSchema } from "../../base/serverFields.ts";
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
      effect:
        "refused: The load balancers' Neutron ports cannot move to a different external network. Create a new stack instead",
    }),
    routed: booleanSchema().optional().register(docs, {
      description:
        "Puts the load balancers on a private front network, behind [a router and floating IPs](routed-network.md). An ordinary OpenStack account needs this mode",
      default: "`false`",
      limits: "cannot be changed after creation",
      effect: "refused: Switching the network mode requires a new stack",
    }),
    ipv4: section("the external IPv4 network", "{ cidr: 203.0.113.0/24, gateway: 203.0.113.1 }", {
      cidr: text("an IPv4 network", "203.0.113.0/24").register(docs, {
        description: "The IPv4 subnet of the external network. With `routed`, a private range for the front network",
        limits: "/16 to /29; with `routed`, /16 to /27",
        effect:
          "handover: One `pulumi up` can move the cluster to another subnet of the same external network: the load balancers first have both their old and new addresses, then only the new ones. With `external.routed`, a change is refused. See [Change a cluster](change-a-cluster.md)",
      }),
      gateway: text("the IPv4 address of the provider's gateway", "203.0.113.1").register(docs, {
        description: "The provider's IPv4 gateway",
        default: "**required** without `routed`",
        limits: "inside `cidr`, but not its first or last address",
        effect: "handover: The load balancers' IPv4 default route changes to the new gateway",
      }),
      loadBalancers: listOf(
        text("an IPv4 address, or a range of them", "203.0.113.11-203.0.113.13"),
        "IPv4 addresses or ranges",
      )
        .optional()
        .register(docs, {
          description:
            "The load balancers' own addresses in slot order, as a list of addresses, ranges (`203.0.113.139-203.0.113.141`) or networks. Only the first three addresses are used",
          default: "the addresses at offsets 11, 12 and 13 of `cidr`; in a /29, at offsets 2, 3 and 4",
          limits: "inside `cidr`; at least as many as the highest slot; unique; not the gateway or a VIP",
          effect:
            "handover: Each load balancer first has both its old and new IPv4 address, then only the new one, and SSH switches to the new address. Giving one load balancer the address of another takes two runs of `pulumi up`",
        }),
      former: text("an IPv4 network", "192.0.2.0/24").optional().register(docs, {
        description:
          "The previous IPv4 subnet, in which VIPs may remain while you [move to another subnet](change-a-cluster.md#move-to-another-external-subnet)",
        limits: "/16 to /29; must not overlap `cidr`",
        effect: "nothing: The previous IPv4 subnet is used only to validate the VIP addresses in the stack file",
      }),
    }),
    ipv6: section("the external IPv6 prefix", '{ prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }', {
      prefix: text("an IPv6 prefix", '"2001:db8:45::/48"').register(docs, {
        description:
          "The IPv6 prefix. From a /56 or larger, each server gets one /64. In a smaller prefix, a load balancer's address ends in the 32 bits of its IPv4 address",
        default: "none: IPv6 is off",
        limits: "/16 to /64; with `routed`, a /64",
        effect:
          "handover: Add or remove the IPv6 prefix together with the VIPs' `ipv6` addresses. When the prefix changes, the load balancers first have both their old and new addresses, then only the new ones. With `external.routed`, remove the old prefix in a separate run",
      }),
      gateway: text("the IPv6 address of the provider's gateway", '"2001:db8:45::1"').register(docs, {
        description: "The provider's IPv6 gateway",
        default: "**required** with `prefix`, except with `routed`",
        limits:
          "a link-local address such as `fe80::1`, or an address inside `prefix` that is neither its first address nor in a server's /64",
        effect: "handover: The load balancers' IPv6 default route changes to the new gateway",
      }),
      firstSubnet: text("a /64", '"2001:db8:45:b::/64"').optional().register(docs, {
        description:
          "The IPv6 /64 subnet of the first load balancer (datacenter slot 1). The other servers' subnets follow it",
        default: "the /64 at offset 11 of `prefix`",
        limits: "a /64 inside `prefix`, followed by enough /64s for all servers",
        effect:
          "handover: Each load balancer first has both its old and new IPv6 address, then only the new one, as for `external.ipv4.loadBalancers`",
      }),
      subnetPool: text("the name of a subnet pool", "public-ipv6").optional().register(docs, {
        description: "The Neutron subnet pool from which the front network gets a /64",
        limits: "only with `routed`, instead of `prefix`",
        effect:
          "handover: Adding the key gives every VIP an IPv6 address, and removing `external.ipv6` releases the /64. A different pool name does not change an allocated /64",
      }),
      slaac: booleanSchema().optional().register(docs, {
        description:
          "Set `true` for a [SLAAC subnet](#slaac-subnets), in which Neutron derives addresses from MAC addresses",
        default: "`false`",
        limits: "`prefix` is a /64",
        effect:
          "handover: The key must match the Neutron subnet, so change it only together with `external.ipv6.prefix`",
      }),
      former: text("an IPv6 prefix", '"2001:db8:44::/48"').optional().register(docs, {
        description: "The previous IPv6 prefix, in which VIPs may remain while the cluster moves to a new prefix",
        limits: "/16 to /64; must not overlap `prefix`",
        effect: "nothing: The previous IPv6 prefix is used only to validate the VIP addresses in the stack file",
      }),
    }).optional(),
    reserveVips: booleanSchema().default(true).register(docs, {
      description:
        "Whether each VIP is reserved in Neutron with an unattached port. Set `false` if the provider already reserves the VIPs, in which case Neutron returns 409 (address in use)",
      effect: "nothing: The unattached Neutron ports that reserve the VIP addresses are created or deleted",
    }),
    vipRanges: listOf(text("a range of addresses", "203.0.113.96/28"), "address ranges for VIPs").register(docs, {
      description:
        "A list of the IPv4 and IPv6 ranges that the hypervisor's ACL allows for VIPs. A single address also counts as a range",
      default: "**required** without `routed`",
      limits: "inside `cidr`, `prefix` or `former`; an IPv6 range is a /64 or smaller and excludes the gateway",
      effect: "nothing: The allowed VIP ranges are used only to validate the VIP addresses in the stack file",
    }),
  },
);

const internalNetworkSchema = section("the internal network", "{ cidr: 198.51.100.0/24, vip: 198.51.100.1 }", {
  cidr: text("an IPv4 network", "198.51.100.0/24").register(docs, {
    description: "The internal subnet, used only by this cluster",
    limits: "/25 or larger; must not overlap `external.ipv4.cidr`",
    effect:
      "handover: The internal network can be enlarged to one that contains the current network: servers keep their addresses, and no database or application restarts. Any other network is refused. See [Change a cluster](change-a-cluster.md)",
  }),
  vip: text("an IPv4 address of the internal network", "198.51.100.1").register(docs, {
    description:
      "The address at which applications reach the database. Without `gateway`, it is also the servers' default gateway",
    limits: "inside `cidr`, but not its first or last address, or a server's address",
    effect:
      "restart: In one `pulumi up`, the load balancers add the new internal VIP, databases and applications switch to it one at a time, and the old VIP is removed. See [Change a cluster](change-a-cluster.md)",
  }),
  gateway: text("an IPv4 address of the internal network", "198.51.100.254").optional().register(docs, {
    description:
      "The address of a [router for outgoing connections](outgoing-connections.md): your own on dedicated hosts, or the cluster's Neutron router with `external.routed`",
    default: "the load balancers route, at `vip`",
    limits: "inside `cidr`, but not at the offsets 7 to 30; cannot be changed after creation",
    effect: "refused: The router cannot be added, moved or removed after the cluster is created",
  }),
  builtAs: text("the IPv4 network that the cluster was first deployed with", "198.51.100.0/25")
    .optional()
    .register(docs, {
      description:
        "The original subnet of a network that was [enlarged](change-a-cluster.md#enlarge-the-internal-network). Server addresses are calculated from it. `ha-cluster plan --pin` writes this key",
      default: "the deployed value; for a new cluster, `internal.cidr`",
      limits: "inside `cidr`; /25 or larger",
      effect:
        "refused: The original internal subnet cannot be changed, because the servers' IP addresses are calculated from it",
    }),
});

const ssh = section("a map of SSH settings", "{ user: debian }", {
  user: text("the name of the image's default user", "debian").default("debian").register(docs, {
    description:
      "The SSH user, which has `sudo` rights. It is created on new servers if it is not the image's default user",
    effect:
      "reload: ha-cluster logs in to each running server as the old SSH user and creates the new user. The old user remains until you remove it. See [Change a cluster](change-a-cluster.md)",
  }),
  allowedFrom: listOf(text("a network", "203.0.113.0/24"), "networks", '[0.0.0.0/0, "::/0"]')
    .default(["0.0.0.0/0", "::/0"])
    .register(docs, {
      description:
        "A list of the IPv4 and IPv6 networks that may connect to the load balancers with SSH. It must include the machine that runs `pulumi up`. A new stack must set this key; a deployed stack without it gets a warning",
      limits: "not empty",
      effect: "reload: The networks allowed to use SSH must still include the machine that runs `pulumi up`",
    }),
  authorizedKeys: mapOf(
    multilineStringSchema("an operator's public SSH key", "the line of `~/.ssh/id_ed25519.pub`"),
    "a map of operators' public keys by name",
    "{ ann: ssh-ed25519 AAAA… }",
  )
    .optional()
    .register(docs, {
      description:
        "An [operator's public SSH key](rotate-secrets.md#add-or-remove-an-operators-ssh-key), which can log in to every server as `ssh.user`. FIDO security keys are supported",
      limits: "one line, as in `id_ed25519.pub`, without options; no duplicates",
      effect:
        "reload: The operator's SSH key is added to or removed from every server. Open SSH sessions continue. See [Rotate secrets](rotate-secrets.md#add-or-remove-an-operators-ssh-key)",
    }),
}).prefault({});

const INTERFACE_EFFECT =
  "refused: Deployed servers keep their interface names. A server rejects a configuration that names an interface it does not have";

const networkInterface = (example: string) => text("the name of a network interface", example).default(example);

const interfaces = section("a map of network interfaces", "{ external: eth0, internal: eth1, server: eth0 }", {
  external: networkInterface("eth0").register(docs, {
    description: "The load balancers' interface on the external network",
    limits: "at most 15 characters",
    effect: INTERFACE_EFFECT,
  }),
  internal: networkInterface("eth1").register(docs, {
    description: "The load balancers' interface on the internal network",
    limits: "differs from `interfaces.external`",
    effect: INTERFACE_EFFECT,
  }),
  server: networkInterface("eth0").register(docs, {
    description: "The network interface of every server that is not a load balancer",
    effect: INTERFACE_EFFECT,
  }),
}).prefault({});

const secretVersion = () => wholeNumber("the version of a secret", 1, 1_000_000, 2).default(1);

const secretVersions = section("a map of secret version numbers", "{ databasePassword: 2 }", {
  databasePassword: secretVersion().register(docs, {
    description: "Increase this number to rotate the applications' passwords for the database and the data stores",
    effect:
      "restart: In one `pulumi up`, databases and data stores accept both the old and new password, the applications switch one at a time, and the old password is revoked. With `database.tls`, the certificates are also rotated and the databases restart. See [Rotate secrets](rotate-secrets.md#rotate-the-database-password)",
  }),
  vrrpPassword: secretVersion().register(docs, {
    description: "Increase this number to rotate the derived VRRP password. It has no effect if `vrrp.password` is set",
    effect:
      "handover: While the VRRP password is rotated, the load balancers communicate through a VRRP instance that uses no password. The rotation is refused on existing hosts without IPv6, which have no such instance",
  }),
  sshKey: secretVersion().register(docs, {
    description: "Increase this number to rotate the deployment SSH key (output `sshPrivateKey`)",
    effect:
      "reload: In one `pulumi up`, the new deployment SSH key is authorized on every server, and then the old key is revoked. See [Rotate secrets](rotate-secrets.md#rotate-the-deployment-ssh-key)",
  }),
  hostKeys: secretVersion().register(docs, {
    description:
      "Increase it by one to [rotate the servers' SSH host keys](rotate-secrets.md#rotate-the-host-keys) (output `sshKnownHosts`)",
    limits: "must alternate between odd and even",
    effect:
      "reload: In one `pulumi up`, every server gets a new SSH host key, and then the old key is removed. See [Rotate secrets](rotate-secrets.md#rotate-the-host-keys)",
  }),
}).prefault({});

export const stackFileSchema = section("a map of settings", "datacenters: …", {
  customer: text("the customer's name", "acme").optional().register(docs, {
    description: "The prefix of host names, and of server and network names in the cloud",
    default: "the stack's name at the first deployment",
    limits: "at most 31 characters; `<customer>-<group>-<datacenter>-<number>` has at most 63",
    effect:
      "refused: Changing `customer` is allowed only if `clusterName` is set to the original customer name, and the cluster has no `storage`. Cloud resources and HAProxy servers are then renamed, the load balancers hand over their VIPs and the applications restart. Renaming only the Pulumi stack changes nothing",
  }),
  clusterName: text("the name that the cluster was created with", "acme").optional().register(docs, {
    description:
      "The name of the resources that cannot be renamed: server groups and the database cluster. When you change `customer`, set this key to the original customer name",
    default: "`customer`",
    limits: "at most 31 characters; cannot be changed after creation",
    effect: "refused: OpenStack server groups and the database cluster cannot be renamed after creation",
  }),
  machines: machinesSchema,
  ownConfig: ownConfigSchema,
  datacenters: datacentersSchema,
  quorumRisk: quorumRiskSchema.optional(),
  acceptSharedZone: booleanSchema().default(false).register(docs, {
    description:
      "Allows several datacenters in [one availability zone](#one-availability-zone). You accept that a failure of that zone can stop the cluster",
    effect: "nothing: The key is used only to validate the datacenters' zones",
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
    description:
      "The OpenStack image for new servers. A running server keeps its image unless it is listed in `mayReplace`",
    effect: IMAGE_EFFECT,
  }),
  nameservers: listOf(text("an IPv4 address", "203.0.113.53"), "IPv4 addresses").default([]).register(docs, {
    description:
      "A list of the name servers for `/etc/resolv.conf`. If the list is empty, each server keeps its current name servers. A server rejects the list if none of its entries responds while a current name server does",
    limits: "IPv4 addresses",
    effect: "reload",
  }),
  mayDelete: listOf(text("a server ID", "db-dc3"), "servers that may be deleted").default([]).register(docs, {
    description:
      "A list of the database servers (`db-dc3`), [application servers](runtimes.md#what-is-deleted) (`app-dc3-1`), stores (by their key in `stores`) and shared storage (`storage`) that `pulumi up` may delete, together with their data",
    limits: "no longer in the stack file, or an application server in `mayReplace`",
    effect:
      "nothing: `mayDelete` deletes nothing by itself. It permits deleting the listed servers once you remove them from the stack file",
  }),
  mayReplace: listOf(text("a server ID", "lb-dc1"), "servers that may be recreated").default([]).register(docs, {
    description:
      "A list of the servers (`lb-dc1`) that `pulumi up` may recreate, one at a time, to apply a new `image`, `bootVolume` or `availabilityZone`. An entry [lasts for one change](change-a-cluster.md#permissions-last-for-one-change)",
    limits: "IDs of servers that the stack file defines",
    effect:
      "nothing: A server listed in `mayReplace` is recreated only if its image, boot volume or availability zone differs from the stack file",
  }),
  mayDestroy: text("the cluster's name", "acme").optional().register(docs, {
    description:
      "Permits `pulumi destroy`. Set it to the cluster's name and run `pulumi up` first. The next `pulumi up` protects the cluster again",
    default: "none: `pulumi destroy` stops before it deletes anything",
    limits: "the cluster's name",
    effect: "nothing: `mayDestroy` deletes nothing by itself. It permits `pulumi destroy` until the next `pulumi up`",
  }),
  secretVersions,
  rootSecret: secret("the stack's root secret").register(docs, {
    description: "The secret from which the cluster's keys and passwords are derived; **secret**",
    limits: "at least 32 characters; no repeated pattern or sequence; for a new cluster, not a phrase of words",
    effect:
      "restart: One `pulumi up` rotates every key and password derived from `rootSecret`, like changing all `secretVersions`. The change is refused unless `formerRootSecret` is set to the old value. See [Rotate secrets](rotate-secrets.md#rotate-the-root-secret)",
  }),
  formerRootSecret: secret("the previous root secret").optional().register(docs, {
    description:
      "The previous root secret; **secret**. A [change of `rootSecret`](rotate-secrets.md#rotate-the-root-secret) on a running cluster is refused without it",
    effect: "nothing: `formerRootSecret` is used only while `rootSecret` is rotated",
  }),
});

/** A stack file that passed schema validation, with constant defaults filled in. */
export type StackFile = z.output<typeof stackFileSchema>;
