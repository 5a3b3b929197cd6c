import type { HaproxyDirective, HaproxySection } from "../../../tiers/balancer/parseHaproxy.ts";
import type { KeepalivedStatement } from "../../../tiers/balancer/parseKeepalived.ts";
import { containsNetwork, type Network, parseNetwork } from "../../../config/ip.ts";
import type { Problem } from "../../../config/problems.ts";
import { type OwnFile, problemAtLine } from "./ownFile.ts";
import { warnShortStickTables } from "./warnShortStickTables.ts";

const IPV4_ONLY_DIRECTIVES: [pattern: RegExp, cause: string, hint: string][] = [
  [
    /^(stick-table|table) (.* )?type ip( |$)/,
    "this stick table stores only IPv4 addresses, so its stickiness and rate limits skip IPv6 clients",
    "use `type ipv6`, which stores both families",
  ],
  [
    /,ipmask\([^,)]*\)/,
    "this `ipmask` has no mask for IPv6 clients",
    "add one, as in `ipmask(24,64)` (HAProxy 1.9 or newer)",
  ],
  [
    / track-sc\d+ src( |$)/,
    "this rule counts each address separately, but an IPv6 client can use a whole /64",
    "track `src,ipmask(32,64)` (HAProxy 1.9 or newer) in a table of `type ipv6`",
  ],
  [
    / usesrc client/,
    "HAProxy cannot connect to an IPv4 server from the address of an IPv6 client",
    "pass the address in a header or with the PROXY protocol, or leave the port out of `ownConfig.ipv6Ports`",
  ],
];

/** Finds the operator's rules that treat IPv6 clients differently from IPv4 clients. */
export function* warnIpv4OnlyRules(
  sections: readonly HaproxySection[],
  keepalived: readonly KeepalivedStatement[],
  files: readonly OwnFile[],
): Generator<Problem> {
  for (const { directives } of sections)
    for (const directive of directives) {
      for (const [pattern, cause, hint] of IPV4_ONLY_DIRECTIVES)
        if (pattern.test(directive.text)) yield problemAtLine(directive, cause, hint);
      const matches = listAddressMatches(directive, files);
      if (matches.every(coversIpv6)) continue;
      // Several `acl` lines with one name are alternatives.
      const sameAcl = directives.filter(
        ({ words }) => words[0] === "acl" && directive.text.startsWith(`acl ${words[1]} `),
      );
      if (coversIpv6(sameAcl.flatMap((each) => listAddressMatches(each, files)).flat())) continue;
      yield problemAtLine(
        directive,
        "no IPv6 counterpart was found for the addresses in this match: a deny list would admit every IPv6 client, and an allow list none",
        "add the corresponding IPv6 networks",
      );
    }
  yield* warnShortStickTables(sections);
  for (const statement of keepalived.filter(({ words }) => words[0] === "virtual_server" && !words[1]?.includes(":")))
    yield problemAtLine(statement, "this IPVS service stays IPv4-only", "add a `virtual_server` for the IPv6 VIP");
}

const PRIVATE_NETWORKS = ["10.0.0.0/8", "127.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "::/64", "fc00::/6"].map(
  (text) => parseNetwork(text)!,
);

/** Private IPv6 networks, such as `::1`, are no counterpart for public IPv4 networks. */
function coversIpv6(networks: Network[]): boolean {
  const publicNetworks = networks.filter((each) => !PRIVATE_NETWORKS.some((range) => containsNetwork(range, each)));
  return (publicNetworks.length > 0 ? publicNetworks : networks).some(({ family }) => family === "ipv6");
}

/** Matches an expression that compares addresses, even if its patterns are in a file that only the hosts have. */
const ADDRESS_MATCH_PATTERN =
  /^(src|dst)( |,map)|(hdr_ip|map_ip\w*)\(|-m ip |hdr(_(beg|reg|sub))?\(x-(real-ip|forwarded-for)/i;

/** Returns the networks of each address match in a directive, including those in list and map files. */
function listAddressMatches({ text }: HaproxyDirective, files: readonly OwnFile[]): Network[][] {
  const expressions = text.match(/(?<=^acl \S+ |\{ )[^}]*|\b(?:(?:src|dst),map|map_ip)\w*\([^)]*/g) ?? [];
  return expressions.flatMap((expression) => {
    const networks = expression
      .split(/[ (),"']/)
      .flatMap(
        (word) =>
          files
            .find(({ path }) => path === word)
            ?.text.replaceAll(/#.*/g, "")
            .split(/\s+/) ?? word,
      )
      .flatMap((word) => parseNetwork(word) ?? []);
    const comparesAddresses = ADDRESS_MATCH_PATTERN.test(expression) && !expression.includes("-m found");
    return comparesAddresses || networks.length > 0 ? [networks] : [];
  });
}
