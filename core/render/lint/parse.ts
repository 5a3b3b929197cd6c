/* Parses rendered files into sentences for comparison with the plan. Only the layout that ha-cluster renders is supported. */

/** Lists the frontends with their binds, certificates and backends, and the backends with their servers. */
export function readHaproxy(text: string): string[] {
  return matches(text, /^((?:front|back)end \S+)\n((?: .*\n)*)/gm).flatMap(([section, body]) =>
    [
      ...matches(body, /^ +mode (\S+)/gm).map(([mode]) => `has mode ${mode}`),
      ...matches(body, /^ +bind (\S+)(.*)/gm).map(([address, options]) =>
        [`binds ${address}`, ...matches(options, / crt(?:-list)? (\S+)/g).flat()].join(" with "),
      ),
      ...new Set(matches(body, /^ +(?:use|default)_backend (\S+)/gm).map(([name]) => `routes to ${name}`)),
      ...matches(body, /^ +server (\S+) (\S+)(.*)/gm).map(([name, address, options]) => {
        const has = (word: string): boolean => options.split(" ").includes(word);
        return `${has("check") ? "checks" : "never checks"} ${name} at ${address}${has("backup") ? ", a backup" : ""}`;
      }),
    ].map((fact) => `${section} ${fact}`),
  );
}

/** Lists the sync group's members, and the addresses and peers of each VRRP instance. */
export function readKeepalived(text: string): string[] {
  return matches(text, /^vrrp_(?:instance|sync_group) (\S+) \{\n([^]*?)^\}/gm).flatMap(([name, body]) =>
    [
      ...matches(body, /^ +((?:interface|virtual_router_id|priority|advert_int|version|\w+_src_ip) .*)/gm).flat(),
      ...matches(body, /^ +(group|unicast_peer|virtual_ipaddress\w*) \{\n([^}]*)/gm).flatMap(([list, items]) =>
        matches(items, /^ +(\S+(?: dev \S+)?)/gm).map(([item]) => `${list} ${item}`),
      ),
    ].map((fact) => `${name} has ${fact}`),
  );
}

/** The rules that every server has, whatever the plan: replies, loopback and neighbour discovery. */
const NO_FLOW = /^(ct state (established|untracked)|iifname "lo"$|icmpv6 type )/;

/** Lists the traffic that the input chain allows. */
export function readNftables(text: string): string[] {
  return matches(text, /hook input priority filter; policy (\w+);\n([^]*?)^ +\}/gm).flatMap(([policy, body]) => [
    `the policy is ${policy}`,
    ...matches(body, /^ +([^#\n]*?) ?\baccept(?: comment .*)?$/gm)
      .filter(([rule]) => !NO_FLOW.test(rule))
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
function matches(text: string, pattern: RegExp): [string, string, string][] {
  return [...text.matchAll(pattern)].map((match) => match.slice(1) as [string, string, string]);
}
