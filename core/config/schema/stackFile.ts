import { z } from "zod";
import { MAX_DATACENTERS } from "../spec";
import { appServersSchema } from "../../tiers/app/schema";
import { backupSchema } from "../../tiers/backup/schema";
import { databaseSchema } from "../../tiers/database/schema";
import { multilineText, fields, flavor, image, secret, text, wholeNumber, yesNo } from "../../base/fields";
import { machinesSchema } from "./machines";
import { servicesSchema } from "./services";
import { storesSchema } from "../../tiers/store/schema";

/*
 * The schema of a stack file: keys, types, numeric ranges and constant defaults. Rules that involve several keys or
 * parse a string are in checks/. Defaults that depend on other keys are in build.ts.
 */

const datacenters = z
  .record(
    z.string(),
    z
      .strictObject({
        availabilityZone: text("the name of an availability zone", "ams-1").optional(),
        slot: wholeNumber("a datacenter slot", 1, MAX_DATACENTERS, 1).optional(),
        witness: yesNo().optional(),
      })
      .register(fields, {
        what: "a map that describes the datacenter",
        example: "{ availabilityZone: ams-1 }",
      }),
  )
  .register(fields, { what: "a map of three datacenters by name", example: "{ dc1: {}, dc2: {}, dc3: {} }" });

const quorumRisk = z
  .strictObject({
    acceptedBy: text("the person who accepted the risk for the customer", '"J. Doe, Acme BV"'),
    on: text("the date of the acceptance", "2026-11-22"),
  })
  .register(fields, {
    what: "a record of who accepted the two-datacenter quorum risk, and when",
    example: '{ acceptedBy: "J. Doe, Acme BV", on: 2026-11-22 }',
  });

const external = z
  .strictObject({
    network: text("the name of the provider's network", "external").default("external"),
    ipv4: z
      .strictObject({
        cidr: text("an IPv4 network", "203.0.113.0/24"),
        gateway: text("the IPv4 address of the provider's gateway", "203.0.113.1"),
        loadBalancers: z
          .array(text("an IPv4 address, or a range of them", "203.0.113.11-203.0.113.13"))
          .register(fields, { what: "a list of IPv4 addresses or ranges", example: "[203.0.113.11-203.0.113.13]" })
          .optional(),
        former: text("an IPv4 network", "192.0.2.0/24").optional(),
      })
      .register(fields, {
        what: "the external IPv4 network",
        example: "{ cidr: 203.0.113.0/24, gateway: 203.0.113.1 }",
      }),
    ipv6: z
      .strictObject({
        prefix: text("an IPv6 prefix", '"2001:db8:45::/48"'),
        gateway: text("the IPv6 address of the provider's gateway", '"2001:db8:45::1"'),
        firstSubnet: text("a /64", '"2001:db8:45:b::/64"').optional(),
        former: text("an IPv6 prefix", '"2001:db8:44::/48"').optional(),
      })
      .register(fields, {
        what: "the external IPv6 prefix",
        example: '{ prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }',
      })
      .optional(),
    reserveVips: yesNo().default(true),
    vipRanges: z
      .array(text("a range of addresses", "203.0.113.96/28"))
      .register(fields, { what: "a list of address ranges for VIPs", example: "[203.0.113.96/28]" }),
  })
  .register(fields, {
    what: "the external network",
    example: "{ ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }, vipRanges: [203.0.113.96/28] }",
  });

const internal = z
  .strictObject({
    cidr: text("an IPv4 network", "198.51.100.0/24"),
    vip: text("an IPv4 address of the internal network", "198.51.100.1"),
    builtAs: text("the IPv4 network that the cluster was first deployed with", "198.51.100.0/25").optional(),
  })
  .register(fields, { what: "the internal network", example: "{ cidr: 198.51.100.0/24, vip: 198.51.100.1 }" });

const vips = z
  .record(
    z.string(),
    z
      .strictObject({
        ipv4: text("an IPv4 address", "203.0.113.100").optional(),
        ipv6: text("an IPv6 address", '"2001:db8:45:67bb::1"').optional(),
        primary: yesNo().optional(),
        advertised: yesNo().optional(),
      })
      .register(fields, { what: "a map with the VIP's addresses", example: "{ ipv4: 203.0.113.100 }" }),
  )
  .register(fields, { what: "a map of VIPs by name", example: "{ www: { ipv4: 203.0.113.100 } }" });

const certificates = z
  .record(
    z.string(),
    z
      .strictObject({
        certificate: multilineText("a certificate in PEM form", "`|` and the PEM text, indented, on the lines below"),
        privateKey: secret("the certificate's private key (a secret)", "{ secure: … }"),
      })
      .register(fields, {
        what: "a map with `certificate` and `privateKey`",
        example: "{ certificate: …, privateKey: { secure: … } }",
        hidden: true,
      }),
  )
  .register(fields, {
    what: "a map of certificates by name",
    example: "{ www: { certificate: …, privateKey: { secure: … } } }",
    hidden: true,
  })
  .default({});

const clients = z
  .strictObject({
    connections: wholeNumber("a number of connections", 10, 20_000, 1000).default(1000),
    unlimited: z
      .array(text("a network", "203.0.113.0/24"))
      .register(fields, { what: "a list of networks", example: "[203.0.113.0/24]" })
      .default([]),
    abortOnClose: yesNo().default(true),
  })
  .register(fields, { what: "a map of per-client limits", example: "{ connections: 1000 }" })
  .prefault({});

const loadBalancers = z
  .strictObject({
    flavor: flavor().default("m1.small"),
    image: image().optional(),
    packages: z
      .strictObject({
        haproxy: text("the version of a Debian package", "2.6.12-1+deb12u3").optional(),
        keepalived: text("the version of a Debian package", '"1:2.2.7-1+b2"').optional(),
      })
      .register(fields, { what: "a map of package versions", example: "{ haproxy: 2.6.12-1+deb12u3 }" })
      .prefault({}),
  })
  .register(fields, { what: "a map with the load balancers' flavor", example: "{ flavor: m1.small }" })
  .prefault({});

const routerId = (example: number) => wholeNumber("a virtual router ID", 1, 255, example).optional();

const vrrp = z
  .strictObject({
    advertInterval: z.number().register(fields, { what: "a number of seconds", example: "0.3" }).optional(),
    firstRouterId: wholeNumber("a virtual router ID", 1, 253, 51).default(51),
    routerIds: z
      .strictObject({ ipv4: routerId(51), ipv6: routerId(52), internal: routerId(53) })
      .register(fields, { what: "a map of virtual router IDs", example: "{ ipv4: 51, ipv6: 52, internal: 53 }" })
      .prefault({}),
    version: wholeNumber("a VRRP version", 2, 3, 2).optional(),
    authentication: yesNo().default(true),
    password: secret("the VRRP password (a secret)", "{ secure: … }").optional(),
    transport: text("the VRRP transport (`unicast` or `multicast`)", "unicast").default("unicast"),
  })
  .register(fields, { what: "a map of VRRP settings", example: "{ advertInterval: 0.3 }", hidden: true })
  .prefault({});

const ssh = z
  .strictObject({
    user: text("the name of the image's default user", "debian").default("debian"),
    allowedFrom: z
      .array(text("a network", "203.0.113.0/24"))
      .register(fields, { what: "a list of networks", example: '[0.0.0.0/0, "::/0"]' })
      .default(["0.0.0.0/0", "::/0"]),
    authorizedKeys: z
      .record(z.string(), multilineText("an operator's public SSH key", "the line of `~/.ssh/id_ed25519.pub`"))
      .register(fields, { what: "a map of operators' public keys by name", example: "{ ann: ssh-ed25519 AAAA… }" })
      .optional(),
  })
  .register(fields, { what: "a map of SSH settings", example: "{ user: debian }" })
  .prefault({});

const monitoring = z
  .strictObject({
    from: z
      .array(text("a network", "203.0.113.9"))
      .register(fields, { what: "a list of networks", example: '[203.0.113.9, "2001:db8:9::/64"]' })
      .default([]),
  })
  .register(fields, { what: "a map of monitoring settings", example: "{ from: [203.0.113.9] }" })
  .prefault({});

const networkInterface = (example: string) => text("the name of a network interface", example).default(example);

const interfaces = z
  .strictObject({
    external: networkInterface("eth0"),
    internal: networkInterface("eth1"),
    server: networkInterface("eth0"),
  })
  .register(fields, {
    what: "a map of network interfaces",
    example: "{ external: eth0, internal: eth1, server: eth0 }",
  })
  .prefault({});

const secretVersion = () => wholeNumber("the version of a secret", 1, 1_000_000, 2).default(1);

const secretVersions = z
  .strictObject({
    databasePassword: secretVersion(),
    vrrpPassword: secretVersion(),
    sshKey: secretVersion(),
    hostKeys: secretVersion(),
  })
  .register(fields, { what: "a map of secret version numbers", example: "{ databasePassword: 2 }" })
  .prefault({});

export const stackFileSchema = z
  .strictObject({
    customer: text("the customer's name", "acme").optional(),
    clusterName: text("the name that the cluster was created with", "acme").optional(),
    machines: machinesSchema,
    datacenters,
    quorumRisk: quorumRisk.optional(),
    external,
    internal,
    vips,
    services: servicesSchema,
    clients,
    certificates,
    loadBalancers,
    appServers: appServersSchema,
    database: databaseSchema,
    backup: backupSchema,
    stores: storesSchema,
    vrrp,
    ssh,
    monitoring,
    interfaces,
    image: image().default("debian-12"),
    nameservers: z
      .array(text("an IPv4 address", "203.0.113.53"))
      .register(fields, { what: "a list of IPv4 addresses", example: "[203.0.113.53]" })
      .default([]),
    mayDelete: z
      .array(text("a server ID", "db-dc3"))
      .register(fields, { what: "a list of servers that may be deleted", example: "[db-dc3]" })
      .default([]),
    mayReplace: z
      .array(text("a server ID", "lb-dc1"))
      .register(fields, { what: "a list of servers that may be recreated", example: "[lb-dc1]" })
      .default([]),
    mayDestroy: text("the cluster's name", "acme").optional(),
    secretVersions,
    rootSecret: secret("the stack's root secret", "{ secure: … }"),
    formerRootSecret: secret("the previous root secret", "{ secure: … }").optional(),
  })
  .register(fields, { what: "a map of settings", example: "datacenters: …" });

/** A stack file that passed schema validation, with constant defaults filled in. */
export type StackFile = z.output<typeof stackFileSchema>;
