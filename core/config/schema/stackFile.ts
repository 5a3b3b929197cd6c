import { z } from "zod";
import { buildServerSchemaFields, IMAGE_EFFECT, imageSchema } from "../../base/serverFields.ts";
import { MAX_DATACENTERS } from "../spec.ts";
import { acmeSchema } from "../../tiers/balancer/schema/acme.ts";
import { appServersSchema } from "../../tiers/app/schema.ts";
import { backupSchema } from "../../tiers/backup/schema.ts";
import { databaseSchema } from "../../tiers/database/schema.ts";
import {
  booleanSchema,
  docs,
  fieldDescriptions,
  listOf,
  mapOf,
  multilineStringSchema,
  networkList,
  secret,
  section,
  text,
  wholeNumber,
} from "../../base/fields.ts";
import { machinesSchema } from "./machines.ts";
import { servicesSchema } from "../../tiers/balancer/schema/services.ts";
import { storesSchema } from "../../tiers/store/schema.ts";
import { storageSchema } from "../../tiers/storage/schema.ts";
import { haproxySchema } from "../../tiers/balancer/schema/haproxy.ts";
import { ownConfigSchema } from "../../hosts/schema/ownConfig.ts";
import { MONITORING_SCHEMA_FIELDS } from "../../tiers/monitoring/schema.ts";

const INTERFACE_EFFECT =
  "refused: Deployed servers keep their interface names. A server rejects a configuration that names an interface it does not have";

/*
 * The schema of a stack file: keys, types, numeric ranges and constant defaults. Rules that involve several keys or
 * parse a string are in checks/. Defaults that depend on other keys are in build.ts.
 */

const datacenters = mapOf(
  section("a map that describes the datacenter", "{ availabilityZone: ams-1 }", {
    availabilityZone: text("the name of an availability zone", "ams-1").optional().register(docs, {
      description: "The OpenStack availability zone",
      default: "the datacenter's name",
      limits: "different for each datacenter, unless `acceptSharedZone` is set",
      effect:
        "replace: Nothing changes if Nova reports that the servers are already in the new availability zone, as after a provider renames its zones. Servers listed in `mayReplace` move if the new zone has no other server of their role by then, or has spare capacity. Otherwise the change is refused",
    }),
    slot: wholeNumber("a datacenter slot", 1, MAX_DATACENTERS, 1).optional().register(docs, {
      description:
        "A number that determines the addresses and /64s of the datacenter's servers, and the VRRP priority of its load balancer",
      default: "the deployed slot; for a new datacenter, the lowest free slot, assigned in name order",
      limits: "unique; cannot be changed after creation",
      effect:
        "refused: A datacenter's slot number determines its servers' IP addresses, and cannot be changed once the datacenter has servers",
    }),
    witness: booleanSchema().optional().register(docs, {
      description:
        "Makes the datacenter a [witness](witness.md), which only votes for quorum. It has no load balancer, database or application servers",
      default: "`false`",
      limits: "at most one of three datacenters; not with existing hosts",
      effect:
        "refused: To convert a deployed datacenter to or from a quorum witness, remove it in one `pulumi up` and add it again in the next. See [Witness](witness.md)",
    }),
  }),
  "a map of three datacenters by name",
  "{ dc1: {}, dc2: {}, dc3: {} }",
);

const quorumRiskAcceptanceSchema = section(
  "a record of who accepted the two-datacenter quorum risk, and when",
  '{ acceptedBy: "J. Doe, Acme BV", on: 2026-11-22 }',
  {
    acceptedBy: text("the person who accepted the risk for the customer", '"J. Doe, Acme BV"').register(docs, {
      description: "The person who accepted, for the customer, that losing one of two datacenters stops the database",
      default: "**required** with two datacenters",
      limits: "only with two datacenters",
      effect: "nothing",
    }),
    on: text("the date of the acceptance", "2026-11-22").register(docs, {
      description: "The date on which the risk was accepted",
      default: "**required** with two datacenters",
      limits: "YYYY-MM-DD; not in the future",
      effect: "nothing",
    }),
  },
);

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

const vips = mapOf(
  section("a map with the VIP's addresses", "{ ipv4: 203.0.113.100 }", {
    ipv4: text("an IPv4 address", "203.0.113.100").optional().register(docs, {
      description: "The VIP's IPv4 address",
      limits: "inside `external.vipRanges`; not used for anything else",
      effect: "handover: Clients that still connect to the VIP's old IPv4 address get no response",
    }),
    ipv6: text("an IPv6 address", '"2001:db8:45:67bb::1"').optional().register(docs, {
      description: "The IPv6 address. Add it to [roll out IPv6](roll-out-ipv6.md)",
      limits: "the same as for `ipv4`; needs `external.ipv6`",
      effect:
        "handover: Adding an IPv6 address makes the VIP reachable over IPv6. Clients that still connect to a removed address get no response",
    }),
    slot: wholeNumber("a VIP slot", 1, 10, 2).optional().register(docs, {
      description:
        "A number that identifies the VIP's [floating IP and IPv6 address](routed-network.md#add-rename-or-remove-a-vip)",
      default: "`1`",
      limits: "unique; only with `external.routed`, instead of `ipv4` and `ipv6`",
      effect:
        "handover: The VIP gets the public addresses of the new slot. The floating IP of a slot without a VIP is released",
    }),
    primary: booleanSchema().optional().register(docs, {
      description:
        "Marks the VIP that VRRP advertisements carry. The choice does not affect clients, and you can change it later",
      default: "`true` if there is only one VIP, otherwise `false`",
      limits: "`true` for exactly one VIP, which must have `ipv4`",
      effect:
        "handover: Changing the primary VIP does not affect clients, because the load balancers still exchange VRRP advertisements on the internal network",
    }),
    advertised: booleanSchema().optional().register(docs, {
      description:
        "Whether VRRP advertisements also carry this VIP's IPv4 address. Only needed to match an existing keepalived.conf with several addresses in `virtual_ipaddress`",
      default: "the value of `primary`",
      limits: "cannot be `false` for the primary VIP; `true` needs `ipv4`",
      effect: "handover: Changing which VIPs are listed in VRRP advertisements does not affect clients",
    }),
  }),
  "a map of VIPs by name",
  "{ www: { ipv4: 203.0.113.100 } }",
);

const certificates = mapOf(
  section(
    "a map with `certificate` and `privateKey` (or with `acme`)",
    "{ certificate: …, privateKey: { secure: … } }",
    {
      certificate: multilineStringSchema(
        "a certificate in PEM form",
        "`|` and the PEM text, indented, on the lines below",
      )
        .optional()
        .register(docs, {
          default: "**required** without `acme`",
          description:
            "The server certificate in PEM format, followed by its issuers in order. It is not secret, and must not contain the private key",
          limits:
            "currently valid for server authentication; has a DNS name; RSA with at least 2048 bits, or ECDSA P-256 or P-384; no SHA-1",
          effect: "handover",
        }),
      privateKey: secret("the certificate's private key (a secret)").optional().register(docs, {
        default: "**required** without `acme`",
        description: "The private key in PEM format; **secret**",
        limits: "matches the certificate; no passphrase",
        effect: "handover",
      }),
      acme: acmeSchema,
    },
    { hidden: true },
  ),
  "a map of certificates by name",
  "{ www: { certificate: …, privateKey: { secure: … } } }",
  { hidden: true },
).default({});

const clientLimitsSchema = section("a map of per-client limits", "{ connections: 1000 }", {
  connections: wholeNumber("a number of connections", 10, 20_000, 1000).default(1000).register(docs, {
    description:
      "Concurrent connections per client, counted separately for HTTP, HTTPS and each TCP port. Further connections are closed immediately",
    effect: "handover: Changing the per-client connection limit does not close open connections",
  }),
  unlimited: networkList().default([]).register(docs, {
    description:
      "A list of networks that are exempt from `clients.connections`, `maxUploadsPerClient` and `rateLimit`, such as a large office behind one address. Networks in `trustedProxies` are always exempt from the first two",
    effect: "handover",
  }),
  abortOnClose: booleanSchema().default(true).register(docs, {
    description:
      "Whether an HTTP request is aborted when its client closes the connection (HAProxy's `abortonclose`). Set `false` for clients that close their sending side before they read the response",
    limits:
      "no effect on plain TCP, or on [requests for a thread](capacity.md#overload); HAProxy 2.2 on Debian 11 keeps the connection to the server open",
    effect: "handover",
  }),
}).prefault({});

const loadBalancers = section("a map with the load balancers' flavor", "{ flavor: m1.small }", {
  ...buildServerSchemaFields("the load balancers", {
    resizing: "Nova resizes one load balancer at a time, while another one holds the VIPs",
  }),
  packages: section("a map of package versions", "{ haproxy: 2.6.12-1+deb12u3 }", {
    haproxy: text("the version of a Debian package", "2.6.12-1+deb12u3").optional().register(docs, {
      description:
        "[Pins the version](change-a-cluster.md#upgrade-haproxy-and-keepalived) of the `haproxy` package. [`ha-cluster patch`](patch-servers.md) does not update a pinned package. A certificate renewal does not revert a version that you installed manually",
      default: "not pinned",
      limits: "a version that `apt-cache policy haproxy` lists on the server",
      effect: "handover",
    }),
    keepalived: text("the version of a Debian package", '"1:2.2.7-1+b2"').optional().register(docs, {
      description: "Pins the version of the `keepalived` package, as `packages.haproxy` does for HAProxy",
      default: "not pinned",
      limits: "a version that `apt-cache policy keepalived` lists on the server",
      effect: "handover",
    }),
  }).prefault({}),
}).prefault({});

const routerId = (example: number) => wholeNumber("a virtual router ID", 1, 255, example).optional();

const extraVrrpLines = (instance: string) =>
  listOf(text("a line of keepalived.conf", "garp_master_delay 2"), "keepalived.conf lines")
    .optional()
    .register(docs, {
      description: `A list of lines to add to the ${instance} \`vrrp_instance\`. keepalived validates them on each load balancer before any file changes`,
      limits: "no setting that ha-cluster writes itself, and no `nopreempt` or `preempt_delay`",
      effect: "handover",
    });

const vrrp = section(
  "a map of VRRP settings",
  "{ advertInterval: 0.3 }",
  {
    advertInterval: z
      .number()
      .register(fieldDescriptions, { what: "a number of seconds", example: "0.3" })
      .optional()
      .register(docs, {
        description:
          "Seconds between VRRP advertisements. A failover takes about three intervals. You get a warning if that is more than 10 s",
        default: "`0.3`; `1` on existing hosts, with `version: 2` or with a `password`",
        limits: "0.1 to 10; whole seconds, or hundredths of a second below 1",
        effect: "handover",
      }),
    firstRouterId: wholeNumber("a virtual router ID", 1, 253, 51).default(51).register(docs, {
      description: "The first of three consecutive virtual router IDs",
      effect: "handover: Every VRRP router ID that is not set in `vrrp.routerIds` changes; see `vrrp.routerIds.ipv4`",
    }),
    routerIds: section("a map of virtual router IDs", "{ ipv4: 51, ipv6: 52, internal: 53 }", {
      ipv4: routerId(51).register(docs, {
        description: "The virtual router ID of the external IPv4 VRRP instance",
        default: "`firstRouterId`",
        effect:
          "handover: If all three VRRP router IDs change, `pulumi up` applies them in two steps, so that the load balancers always share one working VRRP instance",
      }),
      ipv6: routerId(52).register(docs, {
        description: "The virtual router ID of the external IPv6 VRRP instance",
        default: "`firstRouterId` + 1",
        limits: "differs from `ipv4`",
        effect: "handover: Changing all three VRRP router IDs at once takes two steps; see `vrrp.routerIds.ipv4`",
      }),
      internal: routerId(53).register(docs, {
        description: "The virtual router ID of the internal VRRP instance",
        default: "`firstRouterId` + 2",
        limits: "differs from the two external router IDs, except on existing hosts",
        effect: "handover: Changing all three VRRP router IDs at once takes two steps; see `vrrp.routerIds.ipv4`",
      }),
    }).prefault({}),
    version: wholeNumber("a VRRP version", 2, 3, 2).optional().register(docs, {
      description:
        "The VRRP version of the external IPv4 instance, and on existing hosts also of the internal instance. The other instances use version 3",
      default: "`2` if `advertInterval` is whole seconds, otherwise `3`",
      limits: "version 2 needs whole seconds",
      effect: "handover",
    }),
    authentication: booleanSchema().default(true).register(docs, {
      description:
        "Whether VRRP version 2 advertisements carry a password. Version 3 has no authentication (RFC 5798, section 9)",
      effect: "handover",
    }),
    password: secret("the VRRP password (a secret)").optional().register(docs, {
      description: "The VRRP password; **secret**",
      default: "derived from `rootSecret`",
      limits: "at most 8 characters; version 2 only",
      effect: "handover",
    }),
    transport: text("the VRRP transport (`unicast` or `multicast`)", "unicast").default("unicast").register(docs, {
      description: "How IPv4 VRRP advertisements are sent. IPv6 always uses unicast",
      limits: "`unicast` or `multicast`",
      effect:
        "handover: `pulumi up` switches VRRP between unicast and multicast in two steps, or in one step if the cluster has IPv6, whose VRRP instance always uses unicast. The change is refused on existing hosts without IPv6",
    }),
    extraLines: section("a map of lines by VRRP instance", "{ ipv4: [garp_master_delay 2] }", {
      ipv4: extraVrrpLines("external IPv4"),
      ipv6: extraVrrpLines("external IPv6"),
      internal: extraVrrpLines("internal"),
    }).optional(),
  },
  { hidden: true },
).prefault({});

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

const monitoring = section("a map of monitoring settings", "{ from: [203.0.113.9] }", {
  from: listOf(text("a network", "203.0.113.9"), "networks", '[203.0.113.9, "2001:db8:9::/64"]')
    .default([])
    .register(docs, {
      description:
        "A list of the IPv4 and IPv6 networks that may read [HAProxy's metrics](monitor.md) on port 8404 of the load balancers' external addresses. On existing hosts, HAProxy enforces the list, and you must open the port in your own firewall",
      effect:
        "handover: HAProxy starts or stops listening for monitoring requests on the load balancers' external addresses",
    }),
  ...MONITORING_SCHEMA_FIELDS,
}).prefault({});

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
  datacenters,
  quorumRisk: quorumRiskAcceptanceSchema.optional(),
  acceptSharedZone: booleanSchema().default(false).register(docs, {
    description:
      "Allows several datacenters in [one availability zone](#one-availability-zone). You accept that a failure of that zone can stop the cluster",
    effect: "nothing: The key is used only to validate the datacenters' zones",
  }),
  external: externalNetworkSchema,
  internal: internalNetworkSchema,
  vips,
  services: servicesSchema,
  clients: clientLimitsSchema,
  haproxy: haproxySchema,
  certificates,
  loadBalancers,
  appServers: appServersSchema,
  database: databaseSchema,
  backup: backupSchema,
  stores: storesSchema,
  storage: storageSchema,
  vrrp,
  ssh,
  monitoring,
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
