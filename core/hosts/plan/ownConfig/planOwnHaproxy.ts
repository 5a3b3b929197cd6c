import { formatTransparentBind } from "../../../tiers/balancer/formatTransparentBind.ts";
import {
  effectiveDirectives,
  type HaproxyDirective,
  type HaproxySection,
} from "../../../tiers/balancer/parseHaproxy.ts";
import { canonicalIp, parseIp } from "../../../config/ip.ts";
import type { Problem } from "../../../config/problems.ts";
import type { Vip } from "../../../config/spec.ts";
import type { Bind } from "../../../tiers/balancer/plan/haproxy.ts";
import type { HaproxyFeatures } from "../../../tiers/balancer/plan/osReleases.ts";
import { type AddedLine, problemAtLine } from "./ownFile.ts";

const RUNTIME_SOCKET = "/run/haproxy/admin.sock";
const ANY_IPV4 = "0.0.0.0";
const ANY_IPV6 = "::";

/** One address of a `bind` line. `address` is absent unless it is a literal TCP address. */
interface OwnBind {
  section: HaproxySection;
  directive: HaproxyDirective;
  address?: string;
  /** A port, or a range such as `8000-8010`. */
  ports: string;
}

/** Plans the lines that ha-cluster adds to the operator's haproxy.cfg: the runtime socket and the IPv6 binds. */
export function planOwnHaproxy(
  sections: HaproxySection[],
  vips: readonly Vip[],
  ipv6Ports: readonly number[] | undefined,
  release: HaproxyFeatures,
): { added: AddedLine[]; listeners: Bind[]; unlistedPorts: Problem[]; warnings: Problem[] } {
  const binds = sections.filter(isEnabledFrontend).flatMap(listBinds);
  const ipv6Binds = vips
    .flatMap((vip) => planIpv6Binds(binds, vip))
    .filter(({ ports }) => ipv6Ports?.includes(parseInt(ports)) ?? true);
  const hasConditionals = sections.some(({ directives }) => directives.some(({ words }) => words[0] === ".if"));
  const openOnIpv6 = [...sections.filter(isEnabled).flatMap(listBinds), ...ipv6Binds].filter(
    ({ address }) => address === ANY_IPV6 || vips.some(({ ipv6 }) => ipv6 !== undefined && ipv6 === address),
  );
  const portWarnings = ipv6Ports ? warnUnusedPorts(ipv6Ports, openOnIpv6) : [];
  return {
    unlistedPorts: ipv6Ports ? findUnlistedPorts(ipv6Ports, openOnIpv6) : findExposedPorts(openOnIpv6),
    added: [...planRuntimeSocket(sections, release), ...ipv6Binds.map(toBindLine)],
    // A push looks for these listeners in the output of ss(8). Binds whose form in that output is unpredictable are
    // omitted. If the file uses `.if`, all binds are omitted, because only HAProxy can evaluate the condition.
    listeners: (hasConditionals ? [] : [...binds, ...ipv6Binds]).flatMap(({ address, ports, directive }) =>
      address === undefined || address === ANY_IPV6 || / (interface|namespace) /.test(directive.text)
        ? []
        : [{ address, port: parseInt(ports) }],
    ),
    warnings: [
      ...(vips.some(({ ipv6 }) => ipv6 !== undefined) ? [...warnUnknownAddresses(binds), ...portWarnings] : []),
      ...vips.flatMap((vip) => warnUnusedIpv6Vip(vip, [...binds, ...ipv6Binds])),
    ],
  };
}

/** Lists the ports on which haproxy.cfg accepts clients of a VIP. A range is represented by its first port. */
export function listVipPorts(sections: HaproxySection[], vip: string): number[] {
  const binds = sections
    .filter(isEnabledFrontend)
    .flatMap(listBinds)
    .filter(({ address, directive: { words } }) => {
      if (address === vip) return true;
      if (words.includes("interface") || words.includes("namespace")) return false;
      return vip.includes(":")
        ? address === ANY_IPV6
        : address === ANY_IPV4 || (address === ANY_IPV6 && !words.includes("v6only"));
    });
  return [...new Set(binds.map(({ ports }) => parseInt(ports)))];
}

function isEnabledFrontend(section: HaproxySection): boolean {
  return ["frontend", "listen"].includes(section.kind) && isEnabled(section);
}

function isEnabled(section: HaproxySection): boolean {
  const state = effectiveDirectives(section).findLast(({ text }) => text === "disabled" || text === "enabled");
  return state?.text !== "disabled";
}

function listBinds(section: HaproxySection): OwnBind[] {
  return section.directives
    .filter(({ text }) => /^(bind|stats socket) /.test(text))
    .flatMap((directive) =>
      (directive.words[section.kind === "global" ? 2 : 1] ?? "")
        .split(",")
        .filter((endpoint) => !/^(\/|(unix|abnsz?|fd|sockpair)@)/.test(endpoint))
        .map((endpoint) => ({ section, directive, ...parseEndpoint(endpoint) })),
    );
}

function parseEndpoint(endpoint: string): Pick<OwnBind, "address" | "ports"> {
  const [, family, host, ports = ""] = /^(?:(?:ipv|tcp)([46]?)@)?\[?(.*?)\]?:(\d+(?:-\d+)?)$/.exec(endpoint) ?? [];
  if (host === undefined) return { ports };
  if (["", "*", "0"].includes(host)) return { address: family === "6" ? ANY_IPV6 : ANY_IPV4, ports };
  return parseIp(host) ? { address: canonicalIp(host), ports } : { ports };
}

/** Copies each bind that serves a VIP's IPv4 address to its IPv6 address, unless a bind already serves the latter. */
function planIpv6Binds(binds: readonly OwnBind[], { ipv4, ipv6 }: Vip): OwnBind[] {
  if (ipv4 === undefined || ipv6 === undefined) return [];
  return binds
    .filter(({ address, ports, section }) => {
      const boundTo = (other: string) => binds.filter((each) => each.address === other && each.ports === ports);
      if (boundTo(ipv6).length > 0) return false;
      if (address === ipv4) return !boundTo(ANY_IPV6).some((each) => each.section === section);
      // The kernel prefers a socket that is bound to the VIP over a wildcard socket.
      return address === ANY_IPV4 && boundTo(ipv4).length + boundTo(ANY_IPV6).length === 0;
    })
    .map((bind) => ({ ...bind, address: ipv6 }));
}

/** Keeps the options of the original `bind` line, except its unique `id`. `transparent` lets a standby bind the VIP. */
function toBindLine({ directive, address, ports }: OwnBind): AddedLine {
  const options = directive.text.replace(/^bind \S+/, "").replaceAll(/ (id \d+|transparent)(?= |$)/g, "");
  return { after: directive.line, text: formatTransparentBind(address!, ports) + options };
}

function planRuntimeSocket(sections: HaproxySection[], { supportsExposeFdListeners }: HaproxyFeatures): AddedLine[] {
  const globals = sections.filter(({ kind }) => kind === "global").flatMap(({ directives }) => directives);
  const sockets = globals.filter(({ text }) => text.startsWith("stats socket ")).map(({ words }) => words[2]!);
  if (sockets.some((path) => path.replace(/^(unix@)?(\/var)?/, "") === RUNTIME_SOCKET)) return [];
  const text = `    stats socket ${RUNTIME_SOCKET} mode 600 level admin${supportsExposeFdListeners ? " expose-fd listeners" : ""}`;
  const [first] = globals;
  return first ? [{ after: first.line - 1, text }] : ["global", text].map((each) => ({ after: 0, text: each }));
}

function warnUnknownAddresses(binds: readonly OwnBind[]): Problem[] {
  return binds
    .filter(({ address }) => address === undefined)
    .map(({ directive }) =>
      problemAtLine(
        directive,
        "this listener gets no IPv6 address, because it uses a host name, a variable or QUIC",
        "if it should serve IPv6, add a `bind` line for the IPv6 VIP with the option `transparent`",
      ),
    );
}

function warnUnusedIpv6Vip({ name, ipv6 }: Vip, binds: readonly OwnBind[]): Problem[] {
  if (ipv6 === undefined || binds.some(({ address }) => address === ipv6 || address === ANY_IPV6)) return [];
  return [
    {
      path: `vips.${name}.ipv6`,
      cause: "HAProxy will not listen on this address",
      hint: "check that haproxy.cfg binds the VIP's IPv4 address or `*`, on a port that `ownConfig.ipv6Ports` allows",
    },
  ];
}

function findUnlistedPorts(ipv6Ports: readonly number[], open: readonly OwnBind[]): Problem[] {
  return open
    .filter(({ ports }) => !ipv6Ports.includes(parseInt(ports)))
    .map(({ directive, ports }) =>
      problemAtLine(
        directive,
        `opens port ${ports} on IPv6, although \`ownConfig.ipv6Ports\` does not list it`,
        `bind 0.0.0.0:${ports} instead, or add ${parseInt(ports)} to \`ownConfig.ipv6Ports\``,
      ),
    );
}

function warnUnusedPorts(ipv6Ports: readonly number[], open: readonly OwnBind[]): Problem[] {
  return ipv6Ports
    .filter((port) => !open.some(({ ports }) => parseInt(ports) === port))
    .map((port) => ({
      path: "ownConfig.ipv6Ports",
      cause: `lists ${port}, but haproxy.cfg does not bind that port on a VIP that gets IPv6`,
      hint: "correct or remove it; for a port range, list the first port",
    }));
}

function findExposedPorts(ipv6Binds: readonly OwnBind[]): Problem[] {
  const ports = [...new Set(ipv6Binds.map((bind) => bind.ports))];
  if (ports.every((each) => each === "80" || each === "443")) return [];
  return [
    {
      path: "ownConfig.ipv6Ports",
      cause: `is not set, so these ports open on IPv6, where NAT and IPv4 firewall rules do not protect them: ${ports.join(", ")}`,
      hint: "list the ports that IPv6 clients may reach, for example [80, 443]",
    },
  ];
}
