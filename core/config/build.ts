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
import { EncryptedSecret, ENCRYPTED_PLACEHOLDER } from "../base/encrypted.ts";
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
import type { AppServers, HealthCheck, Secrets, Service, Spec, Vip, Vrrp, Machines } from "./spec.ts";
import { sortedKeys, sortedEntries } from "./schema/draft.ts";
import type { StackFile } from "./schema/stackFile.ts";
import { findGroupAccount, findOwnDatabase } from "../tiers/database/users/groupAccounts.ts";
import type { DatabaseAccess } from "../tiers/database/users/users.ts";
import type { ExistingHost, SshLogin, OsRelease } from "../hosts/hosts.ts";
import { normalizeReleasePath, pickAppOptions } from "../tiers/app/options.ts";
import { isJarRelease, RELEASE_JAR_NAME } from "../tiers/app/release.ts";
import { isDnsName } from "./addresses.ts";
import { type BackendOptions, backendOptionsSchema } from "../tiers/balancer/schema/haproxy.ts";
import { sortUnique } from "../base/collections.ts";

/**
 * Builds the spec from a valid stack file: applies the defaults that depend on other keys, normalizes addresses and
 * sorts lists.
 */
export function buildSpec(file: StackFile, stack: string, deployed: DeployedLayout = NOTHING_DEPLOYED): Spec {
  const slots = assignAddressSlots(file, deployed);
  const customer = file.customer ?? deployed.customer ?? stack;
  const serving = servingDatacenterNames(file.datacenters);
  const all = sortedEntries(file.datacenters)
    .map(([name, { availabilityZone = name }]) => ({ name, availabilityZone, slot: slots.datacenters[name]! }))
    .sort((a, b) => a.slot - b.slot);
  const witness = all.find(({ name }) => !serving.includes(name));
  const perDatacenter = <T extends string | number>(
    value: T | Record<string, T>,
    datacenterNames = serving,
  ): Record<string, T> =>
    Object.fromEntries(datacenterNames.map((name) => [name, typeof value === "object" ? value[name]! : value]));
  const appGroups = sortedEntries(file.appServers).map(
    ([name, group]) => [name, expandRuntimeShorthand(group)] as const,
  );
  return {
    customer,
    clusterName: file.clusterName ?? customer,
    machines: buildServerSourceSpec(file.machines),
    ...(file.ownConfig && { ownConfig: { folder: file.ownConfig.folder, ipv6Ports: file.ownConfig.ipv6Ports } }),
    datacenters: all.filter((each) => each !== witness),
    ...(witness && { witness }),
    ...(file.quorumRisk && {
      quorumRisk: { acceptedBy: file.quorumRisk.acceptedBy, on: normalizeDate(file.quorumRisk.on)! },
    }),
    external: {
      ...buildExternalNetworkSpec(file.external),
      ...(file.external.ipv6?.slaac && { macAddresses: deployed.macAddresses }),
      ...(file.external.routed && {
        routed: { subnetPool: file.external.ipv6?.subnetPool, floatingIps: deployed.routed?.floatingIps ?? {} },
      }),
      ...(deployed.pairs !== undefined && { maxAddressPairs: deployed.pairs }),
    },
    internal: buildInternalNetworkSpec(file.internal, deployed),
    vips: buildVips(file.vips),
    services: sortedEntries(file.services).map(([name, service]) => buildService(name, service, file)),
    clients: { ...file.clients, unlimited: normalizeAndSortCidrs(file.clients.unlimited) },
    haproxy: { ...file.haproxy, acceptProxyFrom: normalizeAndSortCidrs(file.haproxy.acceptProxyFrom ?? []) },
    ...buildCertificates(file),
    loadBalancers: {
      flavor: perDatacenter(file.loadBalancers.flavor),
      image: file.loadBalancers.image ?? file.image,
      ...(file.loadBalancers.bootVolume && { bootVolume: file.loadBalancers.bootVolume }),
      packages: file.loadBalancers.packages,
    },
    appServers: appGroups.map(([name, group]) => ({
      name,
      serversNamed: group.serversNamed ?? name,
      runtime: group.runtime,
      capacity: buildRequestCapacity(group),
      port: group.port,
      count: countServersByDatacenter(group.perDatacenter, serving),
      slots: slots.groups[name]!,
      flavor: perDatacenter(group.flavor),
      image: group.image ?? file.image,
      ...(group.bootVolume && { bootVolume: group.bootVolume }),
      ...(group.release !== undefined && { release: group.release }),
      ...(group.keepReleases !== undefined && { keepReleases: group.keepReleases }),
      ...(group.migrate !== undefined && { migrate: group.migrate }),
      ...(group.readsPasswordFile && { readsPasswordFile: true }),
      uses: sortUnique(group.uses),
      ...(group.shared && { shared: sortUnique(group.shared.map(normalizeReleasePath)) }),
      ...(group.database !== undefined &&
        findGroupAccount(group) &&
        !group.readsPasswordFile && { connectionUrls: true }),
      ...pickAppOptions(group),
      ...(isJarRelease(group.release) && group.command === undefined && { jar: RELEASE_JAR_NAME }),
      ...buildWorkers(group.workers),
      environment: sortedEntries(group.environment),
      secrets: sortedKeys(group.secrets).sort(),
      addresses: sortedAddresses(group.addresses ?? []),
      hosts: buildApplicationHosts(group.hosts),
    })),
    database: {
      engine: file.database.engine,
      port: file.database.port ?? getDatabaseEngine(file.database).ports.clients.port,
      ...(file.database.readPort !== undefined && { readPort: file.database.readPort }),
      ...(file.database.idleTimeout !== undefined && { idleTimeout: file.database.idleTimeout }),
      ...(file.database.diskReserve !== undefined && { diskReserve: file.database.diskReserve }),
      ...(file.database.settings && { serverSettings: file.database.settings }),
      ...buildDatabaseAccess(file),
      settings: pickEngineSettings(file.database),
      flavor: perDatacenter(file.database.flavor, sortedKeys(file.datacenters)),
      image: file.database.image ?? file.image,
      ...(file.database.bootVolume && { bootVolume: file.database.bootVolume }),
    },
    ...(file.backup && { backup: buildBackup(file.backup) }),
    stores: sortedEntries(file.stores).map(([name, keys]) => {
      const { flavor, image = file.image, bootVolume, ...settings } = keys!;
      return {
        name,
        settings,
        flavor: perDatacenter(flavor, sortedKeys(file.datacenters)),
        image,
        ...(bootVolume && { bootVolume }),
      };
    }),
    ...(file.storage?.nfs !== undefined && { nfsExport: file.storage.nfs.replace(/(?<!:)\/+$/, "") }),
    ...(file.storage &&
      file.storage.nfs === undefined && {
        storage: {
          ...file.storage,
          size: file.storage.size!,
          disk: file.storage.disk === undefined ? undefined : perDatacenter(file.storage.disk),
          datacenters:
            file.storage.datacenters ??
            (typeof file.storage.disk === "object"
              ? sortedKeys(file.storage.disk)
              : all.flatMap((each) => (each === witness ? [] : each.name)).slice(0, 2)),
          flavor: perDatacenter(file.storage.flavor, sortedKeys(file.datacenters)),
          image: file.storage.image ?? file.image,
          volumeZone: file.storage.volumeZone === undefined ? undefined : perDatacenter(file.storage.volumeZone),
        },
      }),
    vrrp: buildVrrp(file),
    ssh: {
      user: file.ssh.user,
      allowedFrom: normalizeAndSortCidrs(file.ssh.allowedFrom),
      authorizedKeys: sortedEntries(file.ssh.authorizedKeys).map(([name, line]) => ({
        name,
        key: stripKeyComment(line),
      })),
    },
    monitoring: {
      from: normalizeAndSortCidrs(file.monitoring.from),
      ...(file.monitoring.exposeServers && { exposeServers: true }),
      ...(file.monitoring.alerts && { receivers: listReceivers(file.monitoring.alerts) }),
    },
    interfaces: file.interfaces,
    mayReplace: [...file.mayReplace].sort(),
    mayDelete: [...file.mayDelete].sort(),
    mayDestroy: file.mayDestroy !== undefined,
    nameservers: file.nameservers.map(canonicalIp),
    secretVersions: file.secretVersions,
  };
}

export function buildSecrets(file: StackFile): Secrets {
  const environments = Object.fromEntries(
    sortedEntries(file.appServers).flatMap(([name, { secrets }]) => {
      const variables = sortedEntries(secrets).map(
        ([variable, value]) => [variable, plaintextOrPlaceholder(value).trimEnd()] as const,
      );
      return variables.length === 0 ? [] : [[name, Object.fromEntries(variables)] as const];
    }),
  );
  const users = sortedEntries(file.database.users).map(
    ([name, { password }]) => [name, plaintextOrPlaceholder(password).trim()] as const,
  );
  return {
    ...(users.length > 0 && { userPasswords: Object.fromEntries(users) }),
    ...buildHttpUsers(file),
    ...buildAlertReceivers(file),
    root: plaintextOrPlaceholder(file.rootSecret),
    ...(file.ownConfig && {
      ownConfig: Object.fromEntries(
        sortedEntries(file.ownConfig.secrets).map(([name, value]) => [
          name,
          plaintextOrPlaceholder(value).replaceAll(/\r|[\r\n]+$/g, ""),
        ]),
      ),
    }),
    ...(file.formerRootSecret !== undefined && { formerRoot: plaintextOrPlaceholder(file.formerRootSecret) }),
    certificateKeys: Object.fromEntries(
      sortedEntries(file.certificates).flatMap(([name, { privateKey }]) =>
        privateKey === undefined ? [] : [[name, normalizePem(plaintextOrPlaceholder(privateKey))] as const],
      ),
    ),
    ...(Object.keys(environments).length > 0 && { environments }),
    ...(file.machines.privateKey !== undefined && {
      sshPrivateKey: normalizePem(plaintextOrPlaceholder(file.machines.privateKey)),
    }),
    ...(file.vrrp.password !== undefined && { vrrpPassword: plaintextOrPlaceholder(file.vrrp.password).trim() }),
    ...(file.backup && {
      backup: {
        password: plaintextOrPlaceholder(file.backup.password).trim(),
        privateKey:
          file.backup.privateKey === undefined ? "" : normalizePem(plaintextOrPlaceholder(file.backup.privateKey)),
        ...(file.backup.s3 && {
          s3: {
            accessKeyId: file.backup.s3.accessKeyId,
            secretAccessKey: plaintextOrPlaceholder(file.backup.s3.secretAccessKey).trim(),
          },
        }),
      },
    }),
  };
}

function buildAlertReceivers({ monitoring: { alerts } }: StackFile): Pick<Secrets, "alerts"> {
  if (!alerts) return {};
  const read = (secret: string | EncryptedSecret): string => plaintextOrPlaceholder(secret).trim();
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
        (httpUsers[`services.${name}.${key}`] ??= {})[user] = plaintextOrPlaceholder(password).trim();
    }
  }
  return Object.keys(httpUsers).length > 0 ? { httpUsers } : {};
}

function buildDatabaseAccess({ database, appServers }: StackFile): { access?: DatabaseAccess } {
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
  return databases.length + users.length === 0 ? {} : { access: { databases: sortUnique(databases), users } };
}

function buildBackup(keys: StackFile["backup"] & {}): Backup {
  const { host, port, user, hostKey, path, appendOnly, hour, everyHours, keepDays = DEFAULT_KEEP_DAYS, logDays } = keys;
  const sshDestination = host !== undefined && { ssh: { host, port, user: user!, hostKey: stripKeyComment(hostKey!) } };
  const { s3, testEveryDays } = keys;
  const s3Destination = s3 && {
    s3: {
      url: `${s3.endpoint.replace(/\/$/, "")}/${s3.bucket}`,
      ...(s3.region !== undefined && { region: s3.region }),
      ...(s3.caCertificate !== undefined && { caCertificate: normalizePem(s3.caCertificate) }),
    },
  };
  return {
    ...sshDestination,
    ...s3Destination,
    ...(testEveryDays > 0 && { testEveryDays }),
    path,
    appendOnly,
    hour,
    everyHours,
    keepDays,
    logDays,
    method: keys.method as Backup["method"],
  };
}

function buildRequestCapacity(group: StackFile["appServers"][string]): RequestCapacity {
  const { capacity } = getAppRuntime(group);
  if (group.processes === undefined && group.threads === undefined) return capacity;
  return { processes: group.processes ?? capacity.processes, threads: group.threads ?? capacity.threads };
}

/**
 * Default VRRP advertisement intervals in seconds. 0.3 is based on measurements (docs/benchmarks.md); VRRPv2 supports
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
    advertInterval,
    routerIds: resolveRouterIds(vrrp.firstRouterId, vrrp.routerIds),
    version: chosen === 2 ? 2 : 3,
    authentication: authentication && chosen === 2,
    transport: transport === "multicast" ? "multicast" : "unicast",
    ...(vrrp.extraLines && { extraLines: vrrp.extraLines }),
  };
}

function plaintextOrPlaceholder(secret: string | EncryptedSecret): string {
  return secret instanceof EncryptedSecret ? ENCRYPTED_PLACEHOLDER : secret;
}

function buildExternalNetworkSpec({
  network,
  ipv4,
  ipv6,
  reserveVips,
  vipRanges,
}: StackFile["external"]): Spec["external"] {
  return {
    network,
    ipv4: {
      cidr: canonicalNetwork(ipv4.cidr),
      gateway: canonicalIp(ipv4.gateway),
      ...(ipv4.loadBalancers && { loadBalancers: expandLoadBalancerIpRanges(ipv4.loadBalancers) }),
      ...buildPreviousSubnetSetting(ipv4),
    },
    ...(ipv6 && {
      ipv6: {
        prefix: canonicalNetwork(ipv6.prefix),
        gateway: canonicalIp(ipv6.gateway),
        ...(ipv6.firstSubnet !== undefined && { firstSubnet: canonicalNetwork(ipv6.firstSubnet) }),
        ...(ipv6.slaac && { slaac: true }),
        ...buildPreviousSubnetSetting(ipv6),
      },
    }),
    reserveVips,
    vipRanges: normalizeAndSortCidrs(vipRanges),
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

function buildPreviousSubnetSetting({ former }: { former?: string | undefined }): { former?: string } {
  return former === undefined ? {} : { former: canonicalNetwork(former) };
}

/**
 * Builds the internal network's spec. The original subnet (`builtAs`) falls back to `cidr` if `cidr` does not contain
 * it; core/diff/checks/identity.ts refuses such a change.
 */
function buildInternalNetworkSpec(
  { cidr, vip, gateway, builtAs }: StackFile["internal"],
  deployed: DeployedLayout,
): Spec["internal"] {
  const current = parseNetwork(cidr)!;
  const first = parseNetwork(builtAs ?? deployed.internal ?? cidr);
  return {
    cidr: formatNetwork(current),
    builtAs: formatNetwork(first && containsNetwork(current, first) ? first : current),
    vip: canonicalIp(vip),
    ...(gateway !== undefined && { gateway: canonicalIp(gateway) }),
  };
}

function buildVips(vips: StackFile["vips"]): Vip[] {
  const isOnlyVip = sortedKeys(vips).length === 1;
  const entries = sortedEntries(vips).map(([name, { ipv4, ipv6, primary, advertised }]): Vip => ({
    name,
    primary: primary ?? isOnlyVip,
    advertised: advertised ?? primary ?? isOnlyVip,
    ...(ipv4 !== undefined && { ipv4: canonicalIp(ipv4) }),
    ...(ipv6 !== undefined && { ipv6: canonicalIp(ipv6) }),
  }));
  return [...entries.filter((vip) => vip.primary), ...entries.filter((vip) => !vip.primary)];
}

function buildService(name: string, service: StackFile["services"][string], file: StackFile): Service {
  const configured = typeof service.vips === "string" ? [service.vips] : (service.vips ?? sortedKeys(file.vips));
  const base = {
    name,
    vips: sortUnique(configured),
    servers: service.servers ?? sortedKeys(file.appServers)[0]!,
    timeouts: service.timeouts ?? {},
    ...(service.maxConnectionsPerServer !== undefined && { maxConnectionsPerServer: service.maxConnectionsPerServer }),
    ...buildTcpCheck(service),
    ...buildBackendOptions(service),
  };
  const hosts = sortUnique((service.sni ?? service.hosts ?? []).map((host) => host.toLowerCase()));
  if (service.tcp !== undefined)
    return { ...base, kind: "tcp", port: service.tcp, ...(hosts.length > 0 && { sni: hosts }) };
  // A password is never requested over plain HTTP if HTTPS is available.
  const redirect = service.basicAuth && service.http && service.https ? true : service.redirect;
  return {
    ...base,
    kind: "http",
    ...(service.http !== undefined && { http: service.http }),
    ...(service.https !== undefined && { https: { port: service.https, certificate: service.certificate! } }),
    hosts,
    paths: sortUnique((service.paths ?? []).map(stripTrailingSlashes)),
    ...(redirect !== undefined && { redirect }),
    healthCheck: base.tcpCheck ? {} : buildHealthCheck(service.healthCheck),
    ...(service.maxUploadsPerClient !== undefined && { maxUploadsPerClient: service.maxUploadsPerClient }),
    underscoresInHeaders: service.underscoresInHeaders ?? false,
    trustedProxies: normalizeAndSortCidrs(service.trustedProxies ?? []),
  };
}

function buildBackendOptions(service: StackFile["services"][string]): Pick<Service, "options"> {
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
  return Object.keys(options).length > 0 ? { options } : {};
}

function buildTcpCheck({ healthCheck, tcp, grpc }: StackFile["services"][string]): Pick<Service, "tcpCheck"> {
  if (healthCheck === "none") return { tcpCheck: "none" };
  if (healthCheck === "tcp" || (healthCheck === undefined && grpc)) return { tcpCheck: {} };
  if (typeof healthCheck !== "object") return {};
  const { path, host, status, ...tcpCheck } = healthCheck;
  if ((path ?? host ?? status) !== undefined) return {};
  return grpc || (tcp ?? tcpCheck.send ?? tcpCheck.expect) !== undefined ? { tcpCheck } : {};
}

function buildHealthCheck(configured: StackFile["services"][string]["healthCheck"] = {}): HealthCheck {
  return typeof configured === "string" ? { path: configured } : configured;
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

type StackFileAppHosts = StackFile["appServers"][string]["hosts"];

function buildServerSourceSpec(machines: StackFile["machines"]): Machines {
  const { source, hostKeys = {}, configureIpv6, acceptLostRules, loadBalancers } = machines;
  if (source === "dedicated") return { source, hostKeys };
  if (source !== "existing") return { source: "openstack" };
  const hosts = sortedEntries(loadBalancers).map(([datacenter, balancer]) => {
    const { ipv4, ipv6 } = balancer.external;
    const external = { ipv4: canonicalIp(ipv4), ...(ipv6 !== undefined && { ipv6: canonicalIp(ipv6) }) };
    return { ...buildHost({ ...balancer, datacenter }, external.ipv4), external };
  });
  return { source, configureIpv6, acceptLostRules, hosts };
}

function buildApplicationHosts(hosts: StackFileAppHosts): ExistingHost[] {
  return sortedEntries(hosts).map(([hostname, host]) => buildHost({ ...host, hostname }, canonicalIp(host.internal)));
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
    ...(host.jump && { jump: { host: host.jump.host, ...login(host.jump) } }),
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

function buildWorkers(
  workers: StackFile["appServers"][string]["workers"],
): Pick<AppServers, "workers" | "singletonWorkers"> {
  const entries = sortedEntries(workers);
  const singletonWorkers = entries.flatMap(([name, each]) => (typeof each !== "string" && each.singleton ? name : []));
  return {
    workers: entries.map(([name, each]) => [name, typeof each === "string" ? each : each.command]),
    ...(singletonWorkers.length > 0 && { singletonWorkers }),
  };
}
