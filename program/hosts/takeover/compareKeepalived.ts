import { formatIp, parseIp } from "../../../core/config/ip.ts";
import type { SyncGroup, VrrpInstance } from "../../../core/tiers/balancer/plan/vrrp.ts";
import { renderKeepalived } from "../../../core/tiers/balancer/render/keepalived.ts";
import type { DroppedConfigRule } from "./hostConfig.ts";
import { type KeepalivedStatement, parseKeepalived } from "../../../core/tiers/balancer/parseKeepalived.ts";
import { type ConfigLine, splitConfigLines } from "../../../core/base/configLine.ts";

/**
 * keepalived statements that are safe to drop, because the generated configuration has its own names, priorities and
 * gratuitous ARP tuning.
 */
const SUPERSEDED_STATEMENT_PATTERN =
  /^(router_id|script_user|enable_script_security|vrrp_skip_check_adv_addr|(vrrp_)?g(arp|na)_\w+|state|priority)( |$)/;

/** Matches the usual keepalived checks that HAProxy is running. The generated configuration tracks HAProxy too. */
const HAPROXY_PROCESS_CHECK_PATTERN =
  /^(script "?(\/[\w/]+\/)?(killall -0|pkill -0|pidof|pgrep( -x)?|systemctl is-active( --quiet| -q)?)|process) "?haproxy"?$/;

const VIP_LIST_KEYWORDS = ["virtual_ipaddress", "virtual_ipaddress_excluded"];

/**
 * The statements of a host's keepalived configuration that the planned one does not keep. Unknown ones count as lost.
 */
export function findLostKeepalivedRules(lines: readonly ConfigLine[], planned: SyncGroup): DroppedConfigRule[] {
  const existing = parseKeepalived(lines);
  const generated = parseKeepalived(splitConfigLines("", renderKeepalived("", planned)));
  const generatedLines = (header: string): string[] =>
    generated.find(({ text }) => text === header)?.children.map(statementText) ?? [];
  const haproxyTrackers = existing
    .filter(({ words }) => words[0] === "vrrp_script" || words[0] === "vrrp_track_process")
    .filter(({ children }) => children.some(({ text }) => HAPROXY_PROCESS_CHECK_PATTERN.test(text)));

  /** Lists the parts of a keepalived statement, including nested ones, that the generated configuration lacks. */
  function findDroppedStatements(
    statement: KeepalivedStatement,
    keptLines: string[],
    instance?: VrrpInstance,
  ): ConfigLine[] {
    const { text, words, children } = statement;
    const unless = (isKept: (words: string[]) => boolean): ConfigLine[] =>
      children.filter((child) => !isKept(child.words)).map((child) => ({ ...child, text: `${text} ${child.text}` }));
    if (keptLines.includes(statementText(statement))) return [];
    switch (words[0]) {
      case "group":
        return [];
      case "track_script":
      case "track_process":
        return unless(([name]) => haproxyTrackers.some((tracker) => tracker.words[1] === name));
      case "track_interface":
        return unless(([name]) => planned.instances.some((each) => each.interface === name));
      case "virtual_ipaddress":
      case "virtual_ipaddress_excluded":
        return unless(([address, ...options]) =>
          planned.instances
            .flatMap(vipsOf)
            .some(
              (vip) =>
                vip.address === normalizeIpAddress(address) && ["", `dev ${vip.interface}`].includes(options.join(" ")),
            ),
        );
      case "unicast_peer":
        return unless(
          ([peer]) =>
            instance?.transport === "unicast" &&
            [instance.sourceIp, ...instance.peers].includes(normalizeIpAddress(peer)),
        );
      case "authentication":
        return unless(([key, value]) => Boolean(instance?.authentication) && (key === "auth_pass" || value === "PASS"));
      default:
        return SUPERSEDED_STATEMENT_PATTERN.test(text) ? [] : flattenStatement(statement);
    }
  }

  return existing.flatMap((block) => {
    const within = (lost: ConfigLine[], section = block.text): DroppedConfigRule[] =>
      lost.map(({ file, line, text }) => ({ file, line, text, section }));
    const compare = (header: string, instance?: VrrpInstance): DroppedConfigRule[] =>
      within(block.children.flatMap((child) => findDroppedStatements(child, generatedLines(header), instance)));
    const [keyword] = block.words;
    if (haproxyTrackers.includes(block)) return [];
    if (keyword === "global_defs") return compare(keyword);
    if (keyword === "vrrp_sync_group") return compare(`${keyword} ${planned.name}`);
    const instance = keyword === "vrrp_instance" ? findReplacementVrrpInstance(block, planned) : undefined;
    if (instance) return compare(`vrrp_instance ${instance.name}`, instance);
    return [...within([block], ""), ...within(block.children.flatMap(flattenStatement))];
  });
}

/** Finds the planned VRRP instance that shares a VIP with a hand-written `vrrp_instance` block. */
function findReplacementVrrpInstance({ children }: KeepalivedStatement, planned: SyncGroup): VrrpInstance | undefined {
  const addresses = children
    .filter(({ words }) => VIP_LIST_KEYWORDS.includes(words[0]!))
    .flatMap((list) => list.children.map(({ words }) => normalizeIpAddress(words[0])));
  return planned.instances.find((instance) => vipsOf(instance).some(({ address }) => addresses.includes(address)));
}

function vipsOf(instance: VrrpInstance): VrrpInstance["additionalAddresses"] {
  return [instance.virtualAddress, ...instance.additionalAddresses, ...instance.excludedAddresses];
}

/** Returns an IP address in canonical form, without its prefix length. */
function normalizeIpAddress(word = ""): string {
  const ip = parseIp(word.replace(/\/\d+$/, ""));
  return ip ? formatIp(ip) : word;
}

/** The text of a statement, including the block that it opens. */
function statementText(statement: KeepalivedStatement): string {
  return flattenStatement(statement)
    .map(({ text }) => text)
    .join("\n");
}

function flattenStatement(statement: KeepalivedStatement): ConfigLine[] {
  return [statement, ...statement.children.flatMap(flattenStatement)];
}
