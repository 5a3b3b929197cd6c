import { EXTRA_LINE_COMMENT } from "../../../tiers/balancer/render/haproxySyntax.ts";

/*
 * Parses rendered files into sentences for comparison with the plan. Only the layout that ha-cluster renders is
 * supported.
 */

/** Lists the frontends with their binds, certificates and backends, and the backends with their servers. */
export function parseHaproxySettings(text: string): string[] {
  const generated = text
    .split("\n")
    .filter((line) => !line.endsWith(EXTRA_LINE_COMMENT))
    .join("\n");
  return captureGroups(generated, /^((?:front|back)end \S+)\n((?: .*\n)*)/gm).flatMap(([section, body]) =>
    [
      ...captureGroups(body, /^ +mode (\S+)/gm).map(([mode]) => `has mode ${mode}`),
      ...captureGroups(body, /^ +bind (\S+)(.*)/gm).map(([address, options]) =>
        [`binds ${address}`, ...captureGroups(options, / crt(?:-list)? (\S+)/g).flat()].join(" with "),
      ),
      ...new Set(captureGroups(body, /^ +(?:use|default)_backend (\S+)/gm).map(([name]) => `routes to ${name}`)),
      ...captureGroups(body, /^ +server (\S+) (\S+)(.*)/gm).map(([name, address, options]) => {
        const has = (word: string): boolean => options.split(" ").includes(word);
        return `${has("check") ? "checks" : "never checks"} ${name} at ${address}${has("backup") ? ", a backup" : ""}`;
      }),
    ].map((fact) => `${section} ${fact}`),
  );
}

/** Lists the sync group's members, and the addresses and peers of each VRRP instance. */
export function parseKeepalivedSettings(text: string): string[] {
  return captureGroups(text, /^vrrp_(?:instance|sync_group) (\S+) \{\n([^]*?)^\}/gm).flatMap(([name, body]) =>
    [
      ...captureGroups(body, /^ +((?:interface|virtual_router_id|priority|advert_int|version|\w+_src_ip) .*)/gm).flat(),
      ...captureGroups(body, /^ +(group|unicast_peer|virtual_ipaddress\w*) \{\n([^}]*)/gm).flatMap(([list, items]) =>
        captureGroups(items, /^ +(\S+(?: dev \S+)?)/gm).map(([item]) => `${list} ${item}`),
      ),
    ].map((fact) => `${name} has ${fact}`),
  );
}

/** Matches the nftables rules that every server has, whatever the plan: replies, loopback and neighbour discovery. */
const STANDARD_RULE_PATTERN = /^(ct state (established|untracked)|iifname "lo"$|icmpv6 type )/;

/** Lists the traffic that the nftables input chain allows. */
export function parseNftablesSettings(text: string): string[] {
  return captureGroups(text, /hook input priority filter; policy (\w+);\n([^]*?)^ +\}/gm).flatMap(([policy, body]) => [
    `the policy is ${policy}`,
    ...captureGroups(body, /^ +([^#\n]*?) ?\baccept(?: comment .*)?$/gm)
      .filter(([rule]) => !STANDARD_RULE_PATTERN.test(rule))
      .map(([rule]) => {
        const device = /iifname "(\S+)"/.exec(rule)?.[1] ?? "every interface";
        const family = /ip6 saddr|nfproto ipv6/.test(rule)
          ? "ipv6"
          : /ip saddr|nfproto ipv4/.test(rule)
            ? "ipv4"
            : "any";
        const protocol =
          (/(\w+) dport (.+)/.exec(rule) ?? /l4proto (?:ipv6-)?(.+)/.exec(rule))?.slice(1).join(" ") ?? "any";
        const from = /saddr (?:\{ (.*?) \}|(\S+))/.exec(rule)?.slice(1).join("") ?? "anybody";
        return `${device} allows ${family} ${protocol} from ${from}`;
      }),
  ]);
}

/** Returns the capture groups of each match, up to three. */
function captureGroups(text: string, pattern: RegExp): [string, string, string][] {
  return [...text.matchAll(pattern)].map((match) => match.slice(1) as [string, string, string]);
}
