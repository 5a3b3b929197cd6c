import { formatEndpoint } from "../../core/config/ip.ts";
import { DAEMON_FEATURES_BY_OS_RELEASE } from "../../core/tiers/balancer/plan/osReleases.ts";
import { type AppHostInspection, checkAppHost } from "./applications.ts";
import type { HostRequirements, ExpectedLoadBalancer } from "../../program/hosts/expected.ts";
import type { HostFacts } from "../../program/hosts/facts.ts";
import {
  doesBindAddressCover,
  type HostFinding,
  checkHostReachable,
  checkHostPrerequisites,
} from "../../program/hosts/findings.ts";
import type { HostInspection, VrrpTestPacket } from "./inspectHosts.ts";

const LOAD_BALANCER_REQUIREMENTS = { tools: ["systemctl", "ss", "ip", "perl", "openssl", "sftp"], mib: 200 };
const MAX_CLOCK_SKEW_MS = 1000;

/**
 * Returns the preflight problems and warnings for existing hosts, from their settings and the VRRP packet test.
 *
 * @param applications the hosts that will run an application
 */
export function checkHosts(
  expected: HostRequirements,
  inspections: readonly HostInspection[],
  sent: readonly VrrpTestPacket[],
  applications: readonly AppHostInspection[] = [],
): HostFinding[] {
  return [
    ...inspections.flatMap((inspection) => [
      ...checkHostReachable(inspection),
      ...(inspection.facts
        ? [
            ...checkHostPrerequisites(inspection.host, inspection.facts, LOAD_BALANCER_REQUIREMENTS),
            ...checkHostSettings(expected, inspection.host, inspection.facts),
            ...checkHostAddresses(expected, inspection.host, inspection.facts),
            ...warnWildcardListeners(expected, inspection.host, inspection.facts),
            ...checkSpoofingExposure(expected, inspection.host, inspection.facts),
            ...checkHaproxyTimeouts(expected, inspection.host, inspection.facts),
          ]
        : []),
      ...inspection.unreachableBackends.map((backend) => ({
        level: "problem" as const,
        host: inspection.host.name,
        what: `cannot connect to the backend ${backend}`,
        hint: "check the routes, the firewalls of both hosts and the cloud's security groups",
      })),
    ]),
    ...applications.flatMap(checkAppHost),
    ...checkHostClocks([...inspections, ...applications]),
    ...checkVridConflicts(expected, inspections),
    ...checkLostVrrpPackets(inspections, sent),
  ];
}

function checkHostSettings(
  { usesOwnConfig }: HostRequirements,
  host: ExpectedLoadBalancer,
  facts: HostFacts,
): HostFinding[] {
  const findings: HostFinding[] = [];
  const problem = (what: string, hint: string): void =>
    void findings.push({ level: "problem", host: host.name, what, hint });
  const warning = (what: string, hint: string): void =>
    void findings.push({ level: "warning", host: host.name, what, hint });

  for (const name of facts.missingInterfaces)
    problem(
      `has no interface ${name}`,
      "set ha-cluster:interfaces to the host's interface names; `ip link` lists them",
    );
  if (facts.nonlocalBind && !usesOwnConfig)
    warning(
      "has net.ipv4.ip_nonlocal_bind set",
      "haproxy uses transparent binds and does not need it; remove this sysctl after the first pulumi up",
    );
  if (facts.autoUpgradedDaemons.length > 0)
    warning(
      `lets unattended-upgrades update ${facts.autoUpgradedDaemons.join(" and ")}`,
      "an update restarts the daemons, possibly on two hosts at once: add haproxy and keepalived to Unattended-Upgrade::Package-Blacklist, and update one host at a time",
    );
  const mtus = new Set(Object.values(facts.mtu));
  if (mtus.size > 1)
    warning(
      `has interfaces with different MTUs: ${Object.entries(facts.mtu)
        .map(([name, mtu]) => `${name} ${mtu}`)
        .join(", ")}`,
      "use the same MTU on both interfaces, or large responses will hang where ICMP is filtered",
    );
  return findings;
}

function checkHostAddresses(
  { vips, binds, usesOwnConfig }: HostRequirements,
  host: ExpectedLoadBalancer,
  facts: HostFacts,
): HostFinding[] {
  const findings: HostFinding[] = [];
  const problem = (what: string, hint: string): void =>
    void findings.push({ level: "problem", host: host.name, what, hint });
  const hasAddress = (name: string, address: string): boolean =>
    (facts.addresses[name] ?? []).some((each) => each.split("/")[0] === address);
  const { external, internal } = host.interfaces;
  // With `ownConfig`, the stack file has only one IPv4 address per host, and IPv6 may be on another interface.
  const ownAddresses: [name: string, address: string][] = usesOwnConfig ? [] : [[external, host.external.ipv4]];
  ownAddresses.push([internal, host.internal]);
  for (const [name, address] of ownAddresses)
    if (!facts.missingInterfaces.includes(name) && !hasAddress(name, address))
      problem(`does not have ${address} on ${name}`, "correct the host's address or interface in the stack file");
  if (vips.ipv6.length > 0 && facts.ipv6Disabled)
    problem("has IPv6 disabled", "set net.ipv6.conf.all.disable_ipv6=0 in sysctl.d");
  if (
    host.external.ipv6 !== undefined &&
    !hasAddress(external, host.external.ipv6) &&
    !facts.includesInterfacesDirectory
  )
    problem(
      `does not have ${host.external.ipv6} yet, and does not load /etc/network/interfaces.d through ifupdown`,
      "add the line `source /etc/network/interfaces.d/*` to /etc/network/interfaces; or configure the address yourself, for example with netplan, and set `configureIpv6: false` under machines",
    );
  if (host.external.ipv6 !== undefined && !hasAddress(external, host.external.ipv6))
    findings.push({
      level: "warning",
      host: host.name,
      what: `does not have ${host.external.ipv6} yet, so IPv6 was not tested`,
      hint: "run preflight again after the deployment that adds the address, and before you give the VIPs IPv6 addresses",
    });
  for (const bind of binds)
    for (const { address, port, process } of facts.listeners)
      if (port === bind.port && process !== "haproxy" && doesBindAddressCover(address, bind.address))
        problem(
          `${process} listens on ${formatEndpoint({ address, port })}, but haproxy must bind ${formatEndpoint(bind)}`,
          `stop ${process}, or bind it to the host's own address only`,
        );
  return findings;
}

/** Lists the other daemons that IPv6 exposes. With generated files, it does so until the host has its address. */
function warnWildcardListeners(
  { usesOwnConfig }: HostRequirements,
  host: ExpectedLoadBalancer,
  facts: HostFacts,
): HostFinding[] {
  const { ipv6 } = host.external;
  if (ipv6 === undefined) return [];
  if (!usesOwnConfig && facts.addresses[host.interfaces.external]?.some((each) => each.startsWith(`${ipv6}/`)))
    return [];
  const others = facts.ipv6WildcardListeners.filter(({ process }) => process !== "haproxy");
  const listed = [...new Set(others.map(({ process, port }) => `${process} (${port})`))].join(", ");
  if (listed === "") return [];
  const hint =
    "NAT and IPv4 firewall rules do not protect them: filter these ports for IPv6, or bind them to specific addresses";
  return [
    { level: "warning", host: host.name, what: `has daemons that listen on every IPv6 address: ${listed}`, hint },
  ];
}

/**
 * Warns if a host would accept forged IPv6 router advertisements or VRRP advertisements. ha-cluster blocks them on
 * servers that it creates; on existing hosts, the operator must.
 */
function checkSpoofingExposure(
  { hosts }: HostRequirements,
  host: ExpectedLoadBalancer,
  { acceptRaInterfaces, raRouteInterfaces }: HostFacts,
): HostFinding[] {
  const name = host.interfaces.external;
  const file = "/etc/sysctl.d/60-neighbours.conf";
  const findings: HostFinding[] = [];
  const warning = (what: string, hint: string): void =>
    void findings.push({ level: "warning", host: host.name, what, hint });
  if (host.external.ipv6 !== undefined && acceptRaInterfaces.includes(name))
    warning(
      `accepts router advertisements on ${name}, so any sender on that network can redirect all IPv6 replies`,
      `${raRouteInterfaces.includes(name) ? "its default route comes from them: configure a static address and gateway first, then " : ""}echo 'net.ipv6.conf.${name}.accept_ra = 0' >>${file}; sysctl -p ${file}`,
    );
  const outdated = hosts.filter(
    ({ release }) => release !== undefined && !DAEMON_FEATURES_BY_OS_RELEASE[release].keepalived.supportsUnicastTtl,
  );
  if (outdated.length > 0)
    warning(
      `would accept VRRP packets with a forged source from beyond a router: keepalived before 2.1 on ${outdated.map((each) => each.name).join(", ")} cannot check the TTL and prevents the other hosts from doing so`,
      `on all hosts first: echo 'net.ipv6.conf.${name}.hop_limit = 255' >>${file}; sysctl -p ${file}. Then on each, and at boot: iptables -I INPUT -p 112 -m ttl ! --ttl-eq 255 -j DROP; ip6tables -I INPUT -p 112 -m hl ! --hl-eq 255 -j DROP`,
    );
  return findings;
}

/**
 * Reports timeouts in a host's current HAProxy configuration that the generated configuration would shorten. The first
 * deployment repeats this check in adopt.sh.
 */
function checkHaproxyTimeouts(expected: HostRequirements, host: ExpectedLoadBalancer, facts: HostFacts): HostFinding[] {
  return Object.entries(expected.timeouts).flatMap(([name, planned]) => {
    const current = facts.timeouts[name] ?? 0;
    if (current <= planned) return [];
    const what = `its haproxy has timeout ${name} set to ${current} s, but the new configuration would use ${planned} s`;
    const hint = `set timeouts: { ${name}: ${current} } on each service that needs it, and ${planned} on the others`;
    return [{ level: "problem", host: host.name, what, hint }];
  });
}

/** Compares each host's clock with the median of all hosts, because the local clock may be wrong. */
function checkHostClocks(inspections: readonly { host: { name: string }; facts?: HostFacts }[]): HostFinding[] {
  const known = inspections.flatMap(({ host, facts }) => (facts ? [{ host, facts }] : []));
  const sorted = known.map(({ facts }) => facts.clockAheadMs).sort((a, b) => a - b);
  const median = sorted[Math.floor(sorted.length / 2)];
  if (median === undefined) return [];
  return known
    .filter(({ facts }) => Math.abs(facts.clockAheadMs - median) - facts.clockUncertaintyMs > MAX_CLOCK_SKEW_MS)
    .map(({ host, facts }) => ({
      level: "problem",
      host: host.name,
      what: `its clock differs from the other hosts by ${((facts.clockAheadMs - median) / 1000).toFixed(1)} s`,
      hint: "install and start chrony or systemd-timesyncd: certificates, logs and databases depend on it",
    }));
}

/**
 * Reports foreign VRRP routers that use one of the cluster's VRIDs. They share its virtual MAC address, and their
 * advertisements look like the cluster's.
 */
function checkVridConflicts(
  { hosts, routerIds }: HostRequirements,
  inspections: readonly HostInspection[],
): HostFinding[] {
  const clusterAddresses = new Set(hosts.flatMap((host) => [host.external.ipv4, host.external.ipv6, host.internal]));
  const seen = new Map<string, HostFinding>();
  for (const { host, vrrpCapture } of inspections)
    for (const { interface: name, source, routerId } of vrrpCapture?.adverts ?? [])
      if (!clusterAddresses.has(source) && routerIds.includes(routerId) && !isLinkLocalSource(source))
        seen.set(`${host.name} ${routerId} ${source}`, {
          level: "problem",
          host: host.name,
          what: `VRID ${routerId} is in use on ${name} by ${source}, which is not one of the cluster's hosts`,
          hint: "choose different IDs in ha-cluster:vrrp.routerIds; they must be unique on the network segment",
        });
  return [...seen.values()];
}

/** Whether a VRRP advertisement came from an IPv6 link-local address, the default source, which identifies no host. */
function isLinkLocalSource(source: string): boolean {
  return source.toLowerCase().startsWith("fe80:");
}

/**
 * Reports VRRP test packets that did not arrive. A lost packet from a VIP is only reported if the path works from the
 * host's own address.
 */
function checkLostVrrpPackets(inspections: readonly HostInspection[], sent: readonly VrrpTestPacket[]): HostFinding[] {
  const captures = new Map(inspections.map((inspection) => [inspection.host.name, inspection.vrrpCapture]));
  // A firewall may accept VRRP only from the hosts' own addresses, so a test packet sent from a VIP counts as received
  // once it reaches the network interface.
  const arrived = ({ to, vip, tag }: VrrpTestPacket): boolean =>
    captures.get(to.name)?.[vip ? "receivedTags" : "tagsPassedByFirewall"].has(tag) ?? false;
  const testable = sent.filter(
    (packet) => captures.get(packet.to.name) !== undefined && captures.get(packet.from.name) !== undefined,
  );
  const lostFromHosts = testable.filter((packet) => !packet.vip && !arrived(packet));
  const brokenPaths = new Set(lostFromHosts.map((packet) => getNetworkPathKey(packet)));
  const lostFromVips = testable.filter(
    (each) => each.vip && !arrived(each) && !brokenPaths.has(getNetworkPathKey(each)),
  );
  const byVip = Map.groupBy(lostFromVips, ({ from, source }) => `${from.name} ${source}`);
  return [
    ...lostFromHosts.map(({ from, to, source, target, path }) => ({
      level: "problem" as const,
      host: from.name,
      what: `VRRP does not reach ${to.name} on the ${path} network (${source} to ${target}): both would become master`,
      hint: `allow IP protocol 112 from ${source} in ${to.name}'s firewall, the cloud's security groups and the network in between`,
    })),
    ...[...byVip.values()].map(([packet]) => ({
      level: "problem" as const,
      host: packet!.from.name,
      what: `is not allowed to send from ${packet!.source} (${packet!.path}), so the VIP would not work on this host`,
      hint: `add ${packet!.source}, or its range, to the allowed address pairs of the host's port (the hypervisor's ACL)`,
    })),
  ];
}

function getNetworkPathKey({ from, to, path }: VrrpTestPacket): string {
  return `${from.name} ${to.name} ${path}`;
}
