import "../../dev/harness/isolateEnvironment.ts";
import { validate } from "../../core/config/validate.ts";
import { formatProblems } from "../../core/config/problems.ts";
import type { Spec } from "../../core/config/spec.ts";
import { EncryptedSecret } from "../../core/base/encrypted.ts";

/** The unvalidated content of a stack file. */
export type RawStack = Record<string, unknown>;

export const CERTIFICATE = `-----BEGIN CERTIFICATE-----
MIIBpTCCAUugAwIBAgIUbpXz21QomL6XraJZ6bqqTsEL0LMwCgYIKoZIzj0EAwIw
GjEYMBYGA1UEAwwPd3d3LmV4YW1wbGUuY29tMB4XDTI2MTEyMjE5MjE0MVoXDTQ2
MTExNzE5MjE0MVowGjEYMBYGA1UEAwwPd3d3LmV4YW1wbGUuY29tMFkwEwYHKoZI
zj0CAQYIKoZIzj0DAQcDQgAEVQLI60zLgvc3jq/UaceJiIDYMHz9eKZbgbiqzYZS
TV7k0KA2OXYy1grDD2NIbUTAm8YSPyad7SiYrACmOHhepqNvMG0wHQYDVR0OBBYE
FEE93CpiHCORbnZk/7xdn8eMqGkRMB8GA1UdIwQYMBaAFEE93CpiHCORbnZk/7xd
n8eMqGkRMA8GA1UdEwEB/wQFMAMBAf8wGgYDVR0RBBMwEYIPd3d3LmV4YW1wbGUu
Y29tMAoGCCqGSM49BAMCA0gAMEUCIQDCaZ0uVrlJH0W5fiOngESH35N9V1hXNu/W
mRySvnEX3QIgRHBXt7KVzV/8fe/3P+uZjnMxH2j3M33yYRO67vCByik=
-----END CERTIFICATE-----
`;

/** A time at which all test certificates are valid. */
export const NOW = new Date("2026-12-01T00:00:00Z");

/** The default test cluster: three datacenters, and one VIP with an IPv4 and an IPv6 address. */
export function dualStack(changes: RawStack = {}): RawStack {
  return {
    datacenters: { dc1: {}, dc2: {}, dc3: {} },
    external: {
      ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" },
      ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" },
      vipRanges: ["203.0.113.96/28", "2001:db8:45:67bb::/64"],
    },
    internal: { cidr: "198.51.100.0/24", vip: "198.51.100.1" },
    vips: { www: { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1" } },
    services: { web: { http: 80, https: 443, certificate: "www", servers: "app", healthCheck: "/healthz" } },
    certificates: { www: { certificate: CERTIFICATE, privateKey: new EncryptedSecret() } },
    appServers: { app: { runtime: "python", perDatacenter: 1 } },
    database: { engine: "galera" },
    rootSecret: new EncryptedSecret(),
    ...changes,
  };
}

/** The default test cluster without IPv6. */
export function ipv4Only(changes: RawStack = {}): RawStack {
  return dualStack({
    external: { ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" }, vipRanges: ["203.0.113.96/28"] },
    vips: { www: { ipv4: "203.0.113.100" } },
    ...changes,
  });
}

const HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f";

/** A minimal valid `backup` section. */
export const BACKUP = {
  host: "backup.example.com",
  user: "acme",
  hostKey: HOST_KEY,
  path: "/srv/backups/acme",
  privateKey: new EncryptedSecret(),
  password: new EncryptedSecret(),
};

/** The dual-stack cluster on existing hosts, with the VRRP settings of handwrittenConfigs.ts. */
export function stackOnExistingHosts(release = "debian-12", changes: RawStack = {}): RawStack {
  const host = (number: number): object => ({
    hostname: `lb${number}`,
    release,
    external: { ipv4: `203.0.113.1${number}`, ipv6: `2001:db8:45:67a${number}::1` },
    internal: `198.51.100.1${number}`,
    user: "ops",
    hostKey: HOST_KEY,
  });
  const made = dualStack();
  delete made.database;
  return {
    ...made,
    machines: {
      source: "existing",
      privateKey: new EncryptedSecret(),
      loadBalancers: { dc1: host(1), dc2: host(2), dc3: host(3) },
    },
    appServers: { app: { addresses: ["198.51.100.31", "198.51.100.32"] } },
    vrrp: { routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" },
    ...changes,
  };
}

/** A host that runs an application, as stack files describe it. */
export function appHost(number: number, changes: RawStack = {}): RawStack {
  return { datacenter: "dc1", internal: `198.51.100.${number}`, user: "ops", hostKey: HOST_KEY, ...changes };
}

/** A cluster on existing hosts in which ha-cluster also manages the application hosts. */
export function stackWithExistingAppHosts(changes: RawStack = {}): RawStack {
  const hosts = {
    web1: appHost(31),
    web2: appHost(32, { datacenter: "dc2" }),
    web3: appHost(33, { datacenter: "dc3" }),
  };
  return stackOnExistingHosts("debian-12", { appServers: { app: { hosts, ...changes } } });
}

/** An IPv4-only cluster on existing hosts, in which every VRRP instance has a password. */
export function ipv4StackOnExistingHosts(): RawStack {
  const raw = stackOnExistingHosts();
  const { external, vips, machines } = raw as Record<string, Record<string, unknown>>;
  const hosts = machines!["loadBalancers"] as Record<string, { external: { ipv4: string } }>;
  const loadBalancers = Object.fromEntries(
    Object.entries(hosts).map(([name, host]) => [name, { ...host, external: { ipv4: host.external.ipv4 } }]),
  );
  const { ipv6, ...ipv4Alone } = external!;
  if (ipv6 === undefined) throw new Error("Expected the base stack to have external.ipv6");
  return {
    ...raw,
    external: { ...ipv4Alone, vipRanges: ["203.0.113.96/28"] },
    vips: { www: { ipv4: (vips!["www"] as { ipv4: string }).ipv4 } },
    machines: { ...machines, loadBalancers },
  };
}

/** A stack file that combines as many options as possible. */
export function fullFeaturedStack(): RawStack {
  return dualStack({
    customer: "acme",
    datacenters: { ams: { availabilityZone: "ams-1" }, rtm: { availabilityZone: "rtm-1" } },
    quorumRisk: { acceptedBy: "J. Doe, Acme BV", on: "2026-11-22" },
    vips: {
      www: { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1", primary: true },
      api: { ipv4: "203.0.113.101", ipv6: "2001:db8:45:67bb::2" },
      legacy: { ipv4: "203.0.113.102" },
    },
    services: {
      web: { vips: ["www", "legacy"], http: 80, https: 443, certificate: "www", servers: "app", redirect: true },
      api: { vips: ["api"], http: 80, https: 8443, certificate: "www", servers: "backend", redirect: true },
      queue: { vips: ["api"], tcp: 5672, servers: "backend" },
    },
    appServers: {
      app: { perDatacenter: { ams: 2, rtm: 1 } },
      backend: { port: 9000, perDatacenter: 1, flavor: { ams: "m1.medium", rtm: "m1.small" } },
    },
    vrrp: { advertInterval: 1 },
    ssh: { user: "ubuntu", allowedFrom: ["198.51.100.0/24", "2001:db8:ffff::/48"] },
    monitoring: { from: ["203.0.113.9", "2001:db8:ffff::/48"] },
    internal: { cidr: "192.0.2.0/25", vip: "192.0.2.1" },
    interfaces: { external: "ens3", internal: "ens4", server: "ens3" },
    nameservers: ["203.0.113.53"],
  });
}

/** A stack file that combines as many options as existing hosts support. */
export function fullFeaturedExistingStack(release: string): RawStack {
  const { vips, services, monitoring } = fullFeaturedStack();
  const appServers = { app: { addresses: ["198.51.100.31"] }, backend: { port: 9000, addresses: ["198.51.100.32"] } };
  const extraLines = { ipv4: ["garp_master_delay 2"], internal: ["virtual_routes {", "192.0.2.0/24 dev eth1", "}"] };
  return stackOnExistingHosts(release, {
    vips,
    services,
    appServers,
    monitoring,
    vrrp: { advertInterval: 0.3, extraLines },
  });
}

/** Services that share an address and port, routed by host and path. Uses existing hosts to cover more OS releases. */
export function stackWithRouting(release = "debian-12"): RawStack {
  const web = { https: 443, http: 80, certificate: "www", servers: "app" };
  return stackOnExistingHosts(release, {
    certificates: {
      www: { certificate: CERTIFICATE, privateKey: new EncryptedSecret() },
      shop: { certificate: CERTIFICATE, privateKey: new EncryptedSecret() },
    },
    services: {
      shop: { ...web, hosts: ["Shop.example.com", "*.shop.example.com"], certificate: "shop", redirect: true },
      api: { ...web, hosts: ["shop.example.com", "api.example.com"], paths: ["/api/", "/v2"] },
      www: web,
    },
  });
}

export function specOf(raw: RawStack, stack = "dev"): Spec {
  const { spec, problems } = validate(raw, stack);
  if (!spec) throw new Error(formatProblems(problems, "test"));
  return spec;
}

/** Overrides for {@link dualStack}: two datacenters, with a witness or with an accepted quorum risk. */
export const WITH_WITNESS = { datacenters: { dc1: {}, dc2: {}, dc3: { witness: true } } };
export const WITH_QUORUM_RISK = {
  datacenters: { dc1: {}, dc2: {} },
  quorumRisk: { acceptedBy: "the tests", on: "2026-11-22" },
};

/** The keys that put the default test cluster on three dedicated hosts. */
export const COMPACT_KEYS = {
  machines: {
    source: "dedicated",
    compact: { addresses: { dc1: "203.0.113.21", dc2: "203.0.113.22", dc3: "203.0.113.23" } },
  },
  nameservers: ["203.0.113.53"],
};
