import type { Backup } from "../tiers/backup/backup.ts";
import { listReceivers } from "../tiers/monitoring/receivers.ts";
import { DEFAULT_KEEP_DAYS } from "../tiers/backup/schema.ts";
import { getDatabaseEngine } from "../tiers/database/engines.ts";
import { pickEngineSettings } from "../tiers/database/schema.ts";
import type { RequestCapacity } from "../tiers/app/capacity.ts";
import { countServersByDatacenter } from "../tiers/app/countServersByDatacenter.ts";
import { getAppRuntime } from "../tiers/app/runtimes.ts";
import { expandRuntimeShorthand } from "../tiers/app/runtimeShorthands.ts";
import { stripKeyComment } from "./checks/authorizedKeys.ts";
import { stripTrailingSlashes } from "../tiers/balancer/checks/routing.ts";
import { normalizeDate, servingDatacenterNames } from "./checks/quorum.ts";
import { resolveRouterIds } from "../tiers/balancer/checks/vrrp.ts";
import type { EncryptedSecret } from "../base/encrypted.ts";
import {
  canonicalIp,
  containsNetwork,
  formatIp,
  formatNetwork,
  parseIp,
  parseNetwork,
  parseAddressRange,
} from "./ip.ts";
import { normalizePem } from "./pem.ts";
import { NOTHING_DEPLOYED, assignAddressSlots, type DeployedLayout } from "./slots.ts";
import { MAX_DATACENTERS } from "./schema/datacenters.ts";
import type { AppServers, Database, EntryOf, Secrets, Service, Spec, Vip, Vrrp, Machines } from "./spec.ts";
import { sortedKeys, sortedEntries } from "./schema/draft.ts";
import type { StackFile } from "./schema/stackFile.ts";
import { findGroupAccount, findOwnDatabase } from "../tiers/database/users/groupAccounts.ts";
import type { DatabaseAccess } from "../tiers/database/users/users.ts";
import type { ExistingHost, SshLogin, OsRelease } from "../hosts/hosts.ts";
import { normalizeReleasePath } from "../tiers/app/options.ts";
import { isJarRelease, RELEASE_JAR_NAME } from "../tiers/app/release.ts";
import { isDnsName } from "./addresses.ts";
import { type BackendOptions, backendOptionsSchema } from "../tiers/balancer/schema/haproxy.ts";
import { omitKeys, sortUnique } from "../base/collections.ts";
import type { ResolvedServers } from "../base/serverFields.ts";

/**
 * Builds the spec from a valid stack file: applies the defaults that depend on other keys, normalizes addresses and
 * sorts lists. A key that this file does not name passes into the spec as it is, so a secret must be left out by name.
 */
export function buildSpec(file: StackFile, stack: string, deployed: DeployedLayout = NOTHING_DEPLOYED): Spec {
  const slots = assignAddressSlots(file, deployed);
  const customer = file.customer ?? deployed.customer ?? stack;
  const serving = servingDatacenterNames(file.datacenters);
  const all = sortedEntries(file.datacenters)
    .map(([name, keys]) => ({
      name,
      availabilityZone: name,
      ...omitKeys(keys, "witness"),
      slot: slots.datacenters[name]!,
    }))
    .sort((a, b) => a.slot - b.slot);
  const datacenters = all.filter(({ name }) => serving.includes(name));
  const spec: Spec = {
    ...omitKeys(file, "rootSecret", "formerRootSecret"),
    customer,
    clusterName: file.clusterName ?? customer,
    machines: buildServerSourceSpec(file.machines),
    ownConfig: file.ownConfig && omitKeys(file.ownConfig, "secrets"),
    datacenters,
    witness: all.find(({ name }) => !serving.includes(name)),
    quorumRisk: file.quorumRisk && { ...file.quorumRisk, on: normalizeDate(file.quorumRisk.on)! },
    external: buildExternalNetworkSpec(file.external, deployed),
    internal: buildInternalNetworkSpec(file.internal, deployed),
    vips: buildVips(file.vips),
    services: sortedEntries(file.services).map(([name, service]) => buildService(name, service, file)),
    clients: { ...file.clients, unlimited: normalizeAndSortCidrs(file.clients.unlimited) },
    haproxy: { ...file.haproxy, acceptProxyFrom: normalizeAndSortCidrs(file.haproxy.acceptProxyFrom ?? []) },
    ...buildCertificates(file),
    loadBalancers: resolveServers(file.loadBalancers, file, serving),
    appServers: sortedKeys(file.appServers).map((name) => buildAppGroup(name, file, slots.groups[name]!)),
    database: buildDatabase(file),
    backup: file.backup && buildBackup(file.backup),
    stores: sortedEntries(file.stores).map(([name, keys]) => {
      const { flavor, image, bootVolume, guest, ...settings } = resolveServers(keys!, file);
      return { name, settings, flavor, image, bootVolume, guest };
    }),
    nfsExport: file.storage?.nfs?.replace(/(?<!:)\/+$/, ""),
    storage: buildStorage(
      file,
      datacenters.map(({ name }) => name),
    ),
    vrrp: buildVrrp(file),
    ssh: {
      ...file.ssh,
      allowedFrom: normalizeAndSortCidrs(file.ssh.allowedFrom),
      authorizedKeys: sortedEntries(file.ssh.authorizedKeys).map(([name, line]) => ({
        name,
        key: stripKeyComment(line),
      })),
    },
    monitoring: {
      ...omitKeys(file.monitoring, "alerts"),
      from: normalizeAndSortCidrs(file.monitoring.from),
      exposeServers: file.monitoring.exposeServers || undefined,
      receivers: file.monitoring.alerts && listReceivers(file.monitoring.alerts),
    },
    mayReplace: file.mayReplace.toSorted(),
    mayDelete: file.mayDelete.toSorted(),
    mayDestroy: file.mayDestroy !== undefined,
    nameservers: file.nameservers.map(canonicalIp),
  };
  // Parts of the spec are compared with the Pulumi state, which stores no undefined properties.
  return JSON.parse(JSON.stringify(spec)) as Spec;
}

function perDatacenter(value: string | Record<string, string>, datacenters: string[]): Record<string, string> {
  return Object.fromEntries(datacenters.map((name) => [name, typeof value === "object" ? value[name]! : value]));
}

function resolveServers<Keys extends Pick<StackFile["loadBalancers"], "flavor" | "image">>(
  keys: Keys,
  file: StackFile,
  datacenters = sortedKeys(file.datacenters),
): ResolvedServers<Keys> {
  return { ...keys, flavor: perDatacenter(keys.flavor, datacenters), image: keys.image ?? file.image };
}

function buildAppGroup(name: string, file: StackFile, slots: number[]): AppServers {
  const group = expandRuntimeShorthand(file.appServers[name]!);
  const serving = servingDatacenterNames(file.datacenters);
  const namesDatabase = group.database !== undefined && findGroupAccount(group) !== undefined;
  return {
    name,
    serversNamed: name,
    ...(namesDatabase && !group.readsPasswordFile && { connectionUrls: true }),
    ...resolveServers(omitKeys(group, "processes", "threads", "perDatacenter"), file, serving),
    capacity: buildRequestCapacity(group),
    count: countServersByDatacenter(group.perDatacenter, serving),
    slots,
    uses: sortUnique(group.uses),
    shared: group.shared && sortUnique(group.shared.map(normalizeReleasePath)),
    ...(isJarRelease(group.release) && group.command === undefined && { jar: RELEASE_JAR_NAME }),
    ...buildWorkers(group.workers),
    environment: sortedEntries(group.environment),
    secrets: sortedKeys(group.secrets),
    addresses: sortedAddresses(group.addresses ?? []),
    hosts: sortedEntries(group.hosts).map(([hostname, host]) =>
      buildHost({ ...host, hostname }, canonicalIp(host.internal)),
    ),
  };
}

function buildDatabase(file: StackFile): Database {
  const { database } = file;
  return {
    ...resolveServers(omitKeys(database, "databases", "users"), file),
    port: database.port ?? getDatabaseEngine(database).ports.clients.port,
    serverSettings: database.settings,
    access: buildDatabaseAccess(file),
    settings: pickEngineSettings(database),
  };
}

/** @param serving the datacenters other than the witness, in slot order */
function buildStorage(file: StackFile, serving: string[]): Spec["storage"] {
  if (!file.storage || file.storage.nfs !== undefined) return undefined;
  const { size, disk, datacenters, volumeZone } = file.storage;
  return {
    ...resolveServers(file.storage, file),
    size: size!,
    disk: disk === undefined ? undefined : perDatacenter(disk, serving),
    datacenters: datacenters ?? (typeof disk === "object" ? sortedKeys(disk) : serving.slice(0, 2)),
    volumeZone: volumeZone === undefined ? undefined : perDatacenter(volumeZone, serving),
  };
}

/** Collects the secrets. `String` turns one that is still encrypted into a placeholder. */
export function buildSecrets(file: StackFile): Secrets {
  const environments = Object.fromEntries(
    sortedEntries(file.appServers).flatMap(([name, { secrets }]) => {
      const variables = sortedEntries(secrets).map(([variable, value]) => [variable, String(value).trimEnd()] as const);
      return variables.length === 0 ? [] : [[name, Object.fromEntries(variables)] as const];
    }),
  );
  const users = sortedEntries(file.database.users).map(
    ([name, { password }]) => [name, String(password).trim()] as const,
  );
  return {
    ...(users.length > 0 && { userPasswords: Object.fromEntries(users) }),
    ...buildHttpUsers(file),
    ...buildAlertReceivers(file),
    root: String(file.rootSecret),
    ...(file.ownConfig && {
      ownConfig: Object.fromEntries(
        sortedEntries(file.ownConfig.secrets).map(([name, value]) => [
          name,
          String(value).replaceAll(/\r|[\r\n]+$/g, ""),
        ]),
      ),
    }),
    ...(file.formerRootSecret !== undefined && { formerRoot: String(file.formerRootSecret) }),
    certificateKeys: Object.fromEntries(
      sortedEntries(file.certificates).flatMap(([name, { privateKey }]) =>
        privateKey === undefined ? [] : [[name, normalizePem(String(privateKey))] as const],
      ),
    ),
    ...(Object.keys(environments).length > 0 && { environments }),
    ...(file.machines.privateKey !== undefined && {
      sshPrivateKey: normalizePem(String(file.machines.privateKey)),
    }),
    ...(file.vrrp.password !== undefined && { vrrpPassword: String(file.vrrp.password).trim() }),
    ...(file.backup && {
      backup: {
        password: String(file.backup.password).trim(),
        privateKey: file.backup.privateKey === undefined ? "" : normalizePem(String(file.backup.privateKey)),
        ...(file.backup.s3 && {
          s3: {
            accessKeyId: file.backup.s3.accessKeyId,
            secretAccessKey: String(file.backup.s3.secretAccessKey).trim(),
          },
        }),
      },
    }),
  };
}

/** The state holds a fingerprint of the result's JSON, so the order of the properties must not change. */
function buildAlertReceivers({ monitoring: { alerts } }: StackFile): Pick<Secrets, "alerts"> {
  if (!alerts) return {};
  const read = (secret: string | EncryptedSecret): string => String(secret).trim();
  const { email, webhook, heartbeat, slack, discord, teams, telegram, pagerduty, pushover, criticalOnly } = alerts;
  return {
    alerts: {
      email: email && { ...email, password: email.password && read(email.password) },
      webhook: webhook && read(webhook),
      heartbeat: heartbeat && read(heartbeat),
      slack: slack && read(slack),
      discord: discord && read(discord),
      teams: teams && read(teams),
      telegram: telegram && { ...telegram, token: read(telegram.token) },
      pagerduty: pagerduty && read(pagerduty),
      pushover: pushover && { token: read(pushover.token), userKey: read(pushover.userKey) },
      criticalOnly,
    },
  };
}

function buildHttpUsers({ services }: StackFile): Pick<Secrets, "httpUsers"> {
  const httpUsers: Secrets["httpUsers"] = {};
  for (const [name, { basicAuth, stats }] of sortedEntries(services)) {
    for (const [key, users] of Object.entries({ basicAuth, "stats.users": stats?.users })) {
      for (const [user, password] of sortedEntries(users))
        (httpUsers[`services.${name}.${key}`] ??= {})[user] = String(password).trim();
    }
  }
  return Object.keys(httpUsers).length > 0 ? { httpUsers } : {};
}

function buildDatabaseAccess({ database, appServers }: StackFile): DatabaseAccess | undefined {
  const accounts = Object.values(appServers)
    .filter(findOwnDatabase)
    .map((group) => findGroupAccount(group)!);
  const databases = [...database.databases, ...accounts.map((account) => account.database)];
  const privileges: Record<string, Record<"reads" | "writes", string[]>> = {
    ...database.users,
    ...Object.fromEntries(accounts.map((account) => [account.user, { reads: [], writes: [account.database] }])),
  };
  const users = sortedEntries(privileges).map(([name, { reads, writes }]) => ({
    name,
    reads: sortUnique([...reads, ...writes]),
    writes: sortUnique(writes),
  }));
  return databases.length + users.length === 0 ? undefined : { databases: sortUnique(databases), users };
}

function buildBackup({ host, port, user, hostKey, s3, ...keys }: StackFile["backup"] & {}): Backup {
  return {
    ...omitKeys(keys, "password", "privateKey"),
    ssh: host === undefined ? undefined : { host, port, user: user!, hostKey: stripKeyComment(hostKey!) },
    s3: s3 && {
      url: `${s3.endpoint.replace(/\/$/, "")}/${s3.bucket}`,
      region: s3.region,
      caCertificate: s3.caCertificate && normalizePem(s3.caCertificate),
    },
    testEveryDays: keys.testEveryDays || undefined,
    keepDays: keys.keepDays ?? DEFAULT_KEEP_DAYS,
    method: keys.method as Backup["method"],
  };
}

function buildRequestCapacity(group: EntryOf<"appServers">): RequestCapacity {
  const { capacity } = getAppRuntime(group);
  if (group.processes === undefined && group.threads === undefined) return capacity;
  return { processes: group.processes ?? capacity.processes, threads: group.threads ?? capacity.threads };
}

/**
 * Default VRRP advertisement intervals in seconds. 0.3 is based on measurements (BENCHMARKS.md); VRRPv2 supports
 * only whole seconds.
 */
const ADVERT_INTERVAL_SECONDS = { default: 0.3, version2: 1 };

function buildVrrp({ vrrp, machines }: StackFile): Vrrp {
  const { version, authentication, password, transport } = vrrp;
  // Existing keepalived configurations use VRRPv2, and all load balancers must use the same VRRP version while
  // ha-cluster replaces those configurations.
  const needsVersion2 = machines.source === "existing" || version === 2 || password !== undefined;
  const advertInterval =
    vrrp.advertInterval ?? (needsVersion2 ? ADVERT_INTERVAL_SECONDS.version2 : ADVERT_INTERVAL_SECONDS.default);
  const chosen = version ?? (Number.isInteger(advertInterval) ? 2 : 3);
  return {
    ...omitKeys(vrrp, "firstRouterId", "password"),
    advertInterval,
    routerIds: resolveRouterIds(vrrp.firstRouterId, vrrp.routerIds),
    version: chosen === 2 ? 2 : 3,
    authentication: authentication && chosen === 2,
    transport: transport === "multicast" ? "multicast" : "unicast",
  };
}

function buildExternalNetworkSpec(external: StackFile["external"], deployed: DeployedLayout): Spec["external"] {
  const { ipv4, ipv6 } = external;
  return {
    ...external,
    routed: external.routed
      ? { subnetPool: ipv6?.subnetPool, floatingIps: deployed.routed?.floatingIps ?? {} }
      : undefined,
    ipv4: {
      ...ipv4,
      cidr: canonicalNetwork(ipv4.cidr),
      gateway: canonicalIp(ipv4.gateway),
      loadBalancers: ipv4.loadBalancers && expandLoadBalancerIpRanges(ipv4.loadBalancers),
      former: ipv4.former && canonicalNetwork(ipv4.former),
    },
    ipv6: ipv6 && {
      ...omitKeys(ipv6, "subnetPool"),
      prefix: canonicalNetwork(ipv6.prefix),
      gateway: canonicalIp(ipv6.gateway),
      firstSubnet: ipv6.firstSubnet && canonicalNetwork(ipv6.firstSubnet),
      slaac: ipv6.slaac || undefined,
      former: ipv6.former && canonicalNetwork(ipv6.former),
    },
    vipRanges: normalizeAndSortCidrs(external.vipRanges),
    macAddresses: ipv6?.slaac ? deployed.macAddresses : undefined,
    maxAddressPairs: deployed.pairs,
  };
}

/** Expands the load balancers' address ranges into single addresses, and keeps the first three: one per datacenter. */
function expandLoadBalancerIpRanges(spans: string[]): string[] {
  const found: string[] = [];
  for (const { family, first, last } of spans.map((text) => parseAddressRange(text)!))
    for (let value = first; value <= last && found.length < MAX_DATACENTERS; value++)
      found.push(formatIp({ family, value }));
  return found;
}

/**
 * Builds the internal network's spec. The original subnet (`builtAs`) falls back to `cidr` if `cidr` does not contain
 * it; core/diff/checks/identity.ts refuses such a change.
 */
function buildInternalNetworkSpec(
  { cidr, vip, gateway, builtAs, ...keys }: StackFile["internal"],
  deployed: DeployedLayout,
): Spec["internal"] {
  const current = parseNetwork(cidr)!;
  const first = parseNetwork(builtAs ?? deployed.internal ?? cidr);
  return {
    ...keys,
    cidr: formatNetwork(current),
    builtAs: formatNetwork(first && containsNetwork(current, first) ? first : current),
    vip: canonicalIp(vip),
    gateway: gateway && canonicalIp(gateway),
  };
}

function buildVips(vips: StackFile["vips"]): Vip[] {
  const isOnlyVip = sortedKeys(vips).length === 1;
  const entries = sortedEntries(vips).map(([name, { primary = isOnlyVip, ipv4, ipv6, ...keys }]): Vip => ({
    name,
    primary,
    advertised: primary,
    ...omitKeys(keys, "slot"),
    ipv4: ipv4 && canonicalIp(ipv4),
    ipv6: ipv6 && canonicalIp(ipv6),
  }));
  return [...entries.filter((vip) => vip.primary), ...entries.filter((vip) => !vip.primary)];
}

function buildService(name: string, service: EntryOf<"services">, file: StackFile): Service {
  const { tcp, sni, https, certificate, healthCheck = {}, ...keys } = service;
  const base = {
    name,
    ...omitKeys(keys, ...backendOptionsSchema.keyof().options),
    vips: sortUnique([service.vips ?? sortedKeys(file.vips)].flat()),
    servers: service.servers ?? sortedKeys(file.appServers)[0]!,
    timeouts: service.timeouts ?? {},
    tcpCheck: buildTcpCheck(service),
    options: buildBackendOptions(service),
  };
  const hosts = sortUnique((sni ?? service.hosts ?? []).map((host) => host.toLowerCase()));
  if (tcp !== undefined) return { ...base, kind: "tcp", port: tcp, sni: hosts.length > 0 ? hosts : undefined };
  return {
    ...base,
    kind: "http",
    https: https === undefined ? undefined : { port: https, certificate: certificate! },
    hosts,
    paths: sortUnique((service.paths ?? []).map(stripTrailingSlashes)),
    // A password is never requested over plain HTTP if HTTPS is available.
    redirect: service.basicAuth && service.http && https ? true : service.redirect,
    healthCheck: base.tcpCheck ? {} : typeof healthCheck === "string" ? { path: healthCheck } : healthCheck,
    underscoresInHeaders: service.underscoresInHeaders ?? false,
    trustedProxies: normalizeAndSortCidrs(service.trustedProxies ?? []),
  };
}

function buildBackendOptions(service: EntryOf<"services">): BackendOptions | undefined {
  // Parsing keeps only the keys that backendOptionsSchema defines.
  const { basicAuth, stats, ...keys } = backendOptionsSchema.parse(service);
  const options: BackendOptions = {
    ...keys,
    ...(basicAuth && { hasBasicAuth: true }),
    ...(stats && { statsPath: stats.path }),
  };
  for (const key of ["allow", "deny", "maintenanceAllow"] as const)
    options[key] &&= normalizeAndSortCidrs(options[key]);
  if (options.serverTls?.ca !== undefined) options.serverTls.ca = normalizePem(options.serverTls.ca);
  return Object.keys(options).length > 0 ? options : undefined;
}

function buildTcpCheck({ healthCheck, tcp, grpc }: EntryOf<"services">): Service["tcpCheck"] {
  if (healthCheck === "none") return "none";
  if (healthCheck === "tcp" || (healthCheck === undefined && grpc)) return {};
  if (typeof healthCheck !== "object") return undefined;
  const { path, host, status, ...tcpCheck } = healthCheck;
  if ((path ?? host ?? status) !== undefined) return undefined;
  return grpc || (tcp ?? tcpCheck.send ?? tcpCheck.expect) !== undefined ? tcpCheck : undefined;
}

function sortedAddresses(texts: string[]): string[] {
  const ips = texts.filter((text) => !isDnsName(text)).map((text) => parseIp(text)!);
  return [...ips.sort((a, b) => (a.value < b.value ? -1 : 1)).map(formatIp), ...texts.filter(isDnsName).sort()];
}

function canonicalNetwork(text: string): string {
  return formatNetwork(parseNetwork(text)!);
}

/** Normalizes a list of networks whose order is irrelevant: removes duplicates and sorts by address, IPv4 first. */
function normalizeAndSortCidrs(texts: string[]): string[] {
  const ranges = texts.map((text) => parseNetwork(text)!);
  ranges.sort(
    (a, b) =>
      a.family.localeCompare(b.family, "en") ||
      (a.first < b.first ? -1 : a.first > b.first ? 1 : a.prefixLength - b.prefixLength),
  );
  return [...new Set(ranges.map(formatNetwork))];
}

type StackFileLoadBalancer = NonNullable<StackFile["machines"]["loadBalancers"]>[string];

function buildServerSourceSpec(machines: StackFile["machines"]): Machines {
  const { source, hostKeys = {}, loadBalancers, compact, ...keys } = machines;
  if (source === "dedicated") return { source, hostKeys, compact };
  if (source !== "existing") return { source: "openstack", compact };
  const hosts = sortedEntries(loadBalancers).map(([datacenter, balancer]) => {
    const { ipv4, ipv6 } = balancer.external;
    const external = { ipv4: canonicalIp(ipv4), ipv6: ipv6 && canonicalIp(ipv6) };
    return { ...buildHost({ ...balancer, datacenter }, external.ipv4), external };
  });
  return { source, ...omitKeys(keys, "privateKey"), hosts };
}

/** @param defaultAddress the address for SSH if the host has no `address` key */
function buildHost(
  host: Omit<StackFileLoadBalancer, "external"> & { datacenter: string },
  defaultAddress: string,
): ExistingHost {
  const login = ({ user, port, hostKey }: Omit<SshLogin, "host">) => ({ user, port, hostKey: hostKey.trim() });
  return {
    datacenter: host.datacenter,
    hostname: host.hostname,
    release: host.release as OsRelease,
    internal: canonicalIp(host.internal),
    login: { host: host.address ?? defaultAddress, ...login(host) },
    jump: host.jump && { host: host.jump.host, ...login(host.jump) },
  };
}

function buildCertificates(file: StackFile): Pick<Spec, "certificates" | "acmeCertificates"> {
  const entries = sortedEntries(file.certificates);
  const acmeCertificates = entries.flatMap(([name, { acme }]) =>
    acme ? [{ name, ...acme, domains: [...new Set(acme.domains)] }] : [],
  );
  return {
    certificates: entries.flatMap(([name, { certificate }]) =>
      certificate === undefined ? [] : [{ name, certificate: normalizePem(certificate) }],
    ),
    ...(acmeCertificates.length > 0 && { acmeCertificates }),
  };
}

function buildWorkers(workers: EntryOf<"appServers">["workers"]): Pick<AppServers, "workers" | "singletonWorkers"> {
  const entries = sortedEntries(workers);
  const singletonWorkers = entries.flatMap(([name, each]) => (typeof each !== "string" && each.singleton ? name : []));
  return {
    workers: entries.map(([name, each]) => [name, typeof each === "string" ? each : each.command]),
    ...(singletonWorkers.length > 0 && { singletonWorkers }),
  };
}
