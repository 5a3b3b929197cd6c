import { endpoint } from "../../core/config/ip";
import { ROWS } from "../../core/plan/releases";
import { type AppLook, judgeApplication } from "./applications";
import type { Expected, Host } from "../../program/hosts/expected";
import type { HostFacts } from "../../program/hosts/facts";
import { covers, type HostFinding, reached, usable } from "../../program/hosts/findings";
import type { Packet } from "./packets";
import type { Look } from "./inspectHosts";

const NEEDED = { tools: ["systemctl", "ss", "ip", "perl", "openssl", "sftp"], mib: 200 };
const CLOCK_LIMIT_MS = 1000;

/** @param applications hosts that are to run one */
export function judgeHosts(
  expected: Expected,
  looks: readonly Look[],
  sent: readonly Packet[],
  applications: readonly AppLook[] = [],
): HostFinding[] {
  return [
    ...looks.flatMap((look) => [
      ...reached(look),
      ...(look.facts
        ? [
            ...usable(look.host, look.facts, NEEDED),
            ...machine(look.host, look.facts),
            ...addresses(expected, look.host, look.facts),
            ...strangers(expected, look.host, look.facts),
            ...timeouts(expected, look.host, look.facts),
          ]
        : []),
      ...look.silent.map((backend) => ({
        level: "problem" as const,
        host: look.host.name,
        what: `the backend ${backend} does not answer it`,
        mend: "open the way between the two: routes, the firewalls of both, the cloud's security groups",
      })),
    ]),
    ...applications.flatMap(judgeApplication),
    ...clocks([...looks, ...applications]),
    ...foreignRouters(expected, looks),
    ...lost(looks, sent),
  ];
}

function machine(host: Host, facts: HostFacts): HostFinding[] {
  const found: HostFinding[] = [];
  const problem = (what: string, mend: string): void =>
    void found.push({ level: "problem", host: host.name, what, mend });
  const warning = (what: string, mend: string): void =>
    void found.push({ level: "warning", host: host.name, what, mend });

  for (const name of facts.missingInterfaces)
    problem(
      `has no interface ${name}`,
      "name the host's own interfaces in ha-cluster:interfaces; `ip link` lists them",
    );
  if (facts.nonlocalBind)
    warning(
      "has net.ipv4.ip_nonlocal_bind set",
      "not needed: haproxy binds transparently; remove it when ha-cluster serves",
    );
  if (facts.unattended.length > 0)
    warning(
      `lets unattended-upgrades update ${facts.unattended.join(" and ")}`,
      `it restarts them, maybe on two hosts at once: list them in Unattended-Upgrade::Package-Blacklist, and update one host at a time`,
    );
  const mtus = new Set(Object.values(facts.mtu));
  if (mtus.size > 1)
    warning(
      `has interfaces of different MTU: ${Object.entries(facts.mtu)
        .map(([name, mtu]) => `${name} ${mtu}`)
        .join(", ")}`,
      "make them equal, or large answers hang where ICMP is filtered",
    );
  return found;
}

function addresses({ vips, binds }: Expected, host: Host, facts: HostFacts): HostFinding[] {
  const found: HostFinding[] = [];
  const problem = (what: string, mend: string): void =>
    void found.push({ level: "problem", host: host.name, what, mend });
  const on = (name: string, address: string): boolean =>
    (facts.addresses[name] ?? []).some((each) => each.split("/")[0] === address);
  const { external, internal } = host.interfaces;
  for (const [name, address] of [
    [external, host.external.ipv4],
    [internal, host.internal],
  ] as const)
    if (!facts.missingInterfaces.includes(name) && !on(name, address))
      problem(`does not have ${address} on ${name}`, "write the address and the interface that the host has");
  if (vips.ipv6.length > 0 && facts.ipv6Disabled)
    problem("has IPv6 switched off", "set net.ipv6.conf.all.disable_ipv6=0 in sysctl.d");
  if (host.external.ipv6 !== undefined && !on(external, host.external.ipv6) && !facts.sourcesInterfaces)
    problem(
      `does not have ${host.external.ipv6} yet, and no ifupdown that reads /etc/network/interfaces.d`,
      "add the line `source /etc/network/interfaces.d/*` to /etc/network/interfaces; or, with netplan, say, give the host that address there, and write `configureIpv6: false` under machines",
    );
  if (host.external.ipv6 !== undefined && !on(external, host.external.ipv6))
    found.push({
      level: "warning",
      host: host.name,
      what: `does not have ${host.external.ipv6} yet: nothing over IPv6 could be tried`,
      mend: "run preflight again after the push that brings the address, before the VIPs get IPv6 addresses",
    });
  for (const bind of binds)
    for (const { address, port, process } of facts.listeners)
      if (port === bind.port && process !== "haproxy" && covers(address, bind.address))
        problem(
          `${process} listens on ${endpoint({ address, port })}, where haproxy has to bind ${endpoint(bind)}`,
          `stop ${process}, or let it listen on the host's own address alone`,
        );
  return found;
}

/** On machines that are made, firewall and kernel settings see to these; here they are the operator's. */
function strangers({ hosts }: Expected, host: Host, { obeysRouters, routesByRouter }: HostFacts): HostFinding[] {
  const name = host.interfaces.external;
  const file = "/etc/sysctl.d/60-neighbours.conf";
  const found: HostFinding[] = [];
  const warning = (what: string, mend: string): void =>
    void found.push({ level: "warning", host: host.name, what, mend });
  if (host.external.ipv6 !== undefined && obeysRouters.includes(name))
    warning(
      `believes router advertisements on ${name}: whoever sends one there gets all IPv6 replies`,
      `${routesByRouter.includes(name) ? "its default route comes by them: configure address and gateway first, then " : ""}echo 'net.ipv6.conf.${name}.accept_ra = 0' >>${file}; sysctl -p ${file}`,
    );
  const old = hosts.filter(({ release }) => release !== undefined && !ROWS[release].keepalived.unicastTtl);
  if (old.length > 0)
    warning(
      `would believe VRRP from behind a router that names a host as its source: keepalived before 2.1 on ${old.map((each) => each.name).join(", ")} neither looks for that nor lets others do so`,
      `on all hosts first: echo 'net.ipv6.conf.${name}.hop_limit = 255' >>${file}; sysctl -p ${file}. Then on each, and at boot: iptables -I INPUT -p 112 -m ttl ! --ttl-eq 255 -j DROP; ip6tables -I INPUT -p 112 -m hl ! --hl-eq 255 -j DROP`,
    );
  return found;
}

/** The first push refuses the same (core/scripts/adopt/adopt.sh). */
function timeouts(expected: Expected, host: Host, facts: HostFacts): HostFinding[] {
  return Object.entries(expected.timeouts).flatMap(([name, ours]) => {
    const theirs = facts.timeouts[name] ?? 0;
    if (theirs <= ours) return [];
    const what = `its haproxy waits up to ${theirs} s (timeout ${name}), ours would wait ${ours} s`;
    const mend = `write timeouts: { ${name}: ${theirs} } under each service that needs it, and ${ours} under the others`;
    return [{ level: "problem", host: host.name, what, mend }];
  });
}

/** The median of the hosts is the time; ours may be wrong. */
function clocks(looks: readonly { host: { name: string }; facts?: HostFacts }[]): HostFinding[] {
  const known = looks.flatMap(({ host, facts }) => (facts ? [{ host, facts }] : []));
  const sorted = known.map(({ facts }) => facts.clockAhead).sort((a, b) => a - b);
  const median = sorted[Math.floor(sorted.length / 2)];
  if (median === undefined) return [];
  return known
    .filter(({ facts }) => Math.abs(facts.clockAhead - median) - facts.clockError > CLOCK_LIMIT_MS)
    .map(({ host, facts }) => ({
      level: "problem",
      host: host.name,
      what: `its clock is ${((facts.clockAhead - median) / 1000).toFixed(1)} s away from the other hosts'`,
      mend: "install and start chrony or systemd-timesyncd: certificates, logs and databases depend on it",
    }));
}

/** Somebody else's VRRP on the segment: the same VRID there means the same virtual MAC and adverts that look like ours. */
function foreignRouters({ hosts, routerIds }: Expected, looks: readonly Look[]): HostFinding[] {
  const ours = new Set(hosts.flatMap((host) => [host.external.ipv4, host.external.ipv6, host.internal]));
  const seen = new Map<string, HostFinding>();
  for (const { host, heard } of looks)
    for (const { interface: name, source, routerId } of heard?.adverts ?? [])
      if (!ours.has(source) && routerIds.includes(routerId) && !linkLocalOfOurs(source))
        seen.set(`${host.name} ${routerId} ${source}`, {
          level: "problem",
          host: host.name,
          what: `VRID ${routerId} is in use on ${name} by ${source}, which is none of the cluster's hosts`,
          mend: "choose other numbers in ha-cluster:vrrp.routerIds; they must be unique on the segment",
        });
  return [...seen.values()];
}

/** IPv6 adverts without a stated source come from link-local addresses, which name no host. */
function linkLocalOfOurs(source: string): boolean {
  return source.toLowerCase().startsWith("fe80:");
}

/** Packets that did not arrive; the ones from VIPs only where the same way works from the host's own address. */
function lost(looks: readonly Look[], sent: readonly Packet[]): HostFinding[] {
  const heard = new Map(looks.map((look) => [look.host.name, look.heard]));
  // A firewall may well let VRRP in from the hosts' own addresses alone: of a VIP, it is enough that the packet came.
  const arrived = ({ to, vip, word }: Packet): boolean =>
    heard.get(to.name)?.[vip ? "seen" : "passed"].has(word) ?? false;
  const listening = sent.filter(
    (packet) => heard.get(packet.to.name) !== undefined && heard.get(packet.from.name) !== undefined,
  );
  const own = listening.filter((packet) => !packet.vip && !arrived(packet));
  const broken = new Set(own.map((packet) => way(packet)));
  const byVip = new Map<string, Packet[]>();
  for (const packet of listening.filter((each) => each.vip && !arrived(each) && !broken.has(way(each)))) {
    const key = `${packet.from.name} ${packet.source}`;
    byVip.set(key, [...(byVip.get(key) ?? []), packet]);
  }
  return [
    ...own.map(({ from, to, source, target, path }) => ({
      level: "problem" as const,
      host: from.name,
      what: `VRRP does not reach ${to.name} on the ${path} network (${source} to ${target}): both would become master`,
      mend: `let IP protocol 112 pass from ${source}: in ${to.name}'s firewall, the cloud's security groups, the network between`,
    })),
    ...[...byVip.values()].map(([packet]) => ({
      level: "problem" as const,
      host: packet!.from.name,
      what: `must not send from ${packet!.source} (${packet!.path}): the VIP would be dead on it`,
      mend: `add ${packet!.source}, or its range, to the allowed address pairs of the host's port (the hypervisor's ACL)`,
    })),
  ];
}

function way({ from, to, path }: Packet): string {
  return `${from.name} ${to.name} ${path}`;
}
