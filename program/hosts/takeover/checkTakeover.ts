import { hash } from "node:crypto";
import { type ConfigLine, splitConfigLines } from "../../../core/base/configLine.ts";
import { HAPROXY_CONFIG_PATH, insertSecrets, KEEPALIVED_CONFIG_PATH } from "../../../core/hosts/ownConfigFiles.ts";
import type { OwnConfigPlan } from "../../../core/hosts/plan/ownConfig/planOwnConfig.ts";
import { renderOwnConfigFiles } from "../../../core/hosts/render/ownConfig.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { parseHaproxy } from "../../../core/tiers/balancer/parseHaproxy.ts";
import { findLostHaproxyRules } from "./compareHaproxy.ts";
import { findLostKeepalivedRules } from "./compareKeepalived.ts";
import type { DroppedConfigRule, HostConfig } from "./hostConfig.ts";

export interface TakeoverHost {
  name: string;
  config: HostConfig;
}

/** Hand-written rules that the generated configuration would drop, and that `machines.acceptLostRules` omits. */
export interface DroppedConfigRulesProblem {
  hosts: string[];
  /** The error text that lists the dropped rules. Callers print the host names in front of it. */
  message: string;
  fix: string;
}

/** Lists a host's HAProxy and keepalived rules that the generated configuration lacks, with passwords redacted. */
export function findDroppedConfigRules(
  plan: Plan,
  { name, config }: TakeoverHost,
  ownSecrets?: Record<string, string>,
): DroppedConfigRule[] {
  const node = plan.loadBalancers.find(({ hostname }) => hostname === name)!;
  const vips = plan.vips.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]).filter((address) => address !== undefined);
  const rules = node.ownConfig
    ? findRulesMissingFromOwnConfig(config, node.ownConfig, ownSecrets)
    : [
        ...findLostHaproxyRules(config, node.haproxy, vips),
        ...findLostKeepalivedRules(config.keepalived, node.syncGroup),
      ];
  return rules.map((rule) => ({ ...rule, section: redactDirective(rule.section), text: redactDirective(rule.text) }));
}

/**
 * Finds hand-written HAProxy and keepalived rules that the generated configuration would drop, unless
 * `machines.acceptLostRules` lists their digest.
 *
 * Each host has its own digest, so that setting stays valid for the remaining hosts when a run is interrupted.
 */
export function checkTakeover(
  plan: Plan,
  hosts: readonly TakeoverHost[],
  ownSecrets?: Record<string, string>,
): DroppedConfigRulesProblem | undefined {
  const accepted = plan.source === "existing" ? plan.acceptLostRules : [];
  const losses = hosts
    .map((host) => ({ ...host, rules: findDroppedConfigRules(plan, host, ownSecrets) }))
    .filter(({ rules }) => rules.length > 0)
    .map((loss) => ({ ...loss, digest: hashLostRules(loss.rules) }))
    .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const unaccepted = losses.filter(({ digest }) => !accepted.includes(digest));
  if (unaccepted.length === 0) return undefined;

  const digests = [...new Set(losses.map(({ digest }) => digest))];
  const extraFiles = new Set(unaccepted.flatMap(({ config }) => config.haproxy.map(({ file }) => file)));
  extraFiles.delete(HAPROXY_CONFIG_PATH);
  const isOutdated = accepted.some((digest) => !digests.includes(digest));
  return {
    hosts: unaccepted.map(({ name }) => name),
    message: [
      `would lose these listeners and rules in the takeover${isOutdated ? " (this is not the list that the stack file accepts)" : ""}:`,
      ...formatLostRules(unaccepted).map((line) => `      ${line}`),
    ].join("\n"),
    fix: [
      plan.loadBalancers[0]!.ownConfig
        ? "Copy what you still need into the files in ownConfig.folder."
        : "Add what you still need to the stack file, or move it into the application.",
      ...(extraFiles.size === 0
        ? []
        : [
            `Remove the -f options for ${[...extraFiles].join(", ")} from haproxy.service, which would otherwise load these files after the generated one.`,
          ]),
      "To accept the loss of everything listed, write this under ha-cluster:machines:",
      `acceptLostRules: [${digests.join(", ")}]`,
    ].join("\n      "),
  };
}

/**
 * Computes the `machines.acceptLostRules` value for a list of rules, ignoring file names and line numbers. The `rules-`
 * prefix keeps YAML from reading the digest as a number.
 */
function hashLostRules(rules: readonly DroppedConfigRule[]): string {
  return `rules-${hash("sha256", rules.map(describeLostRule).sort().join("\n")).slice(0, 12)}`;
}

function describeLostRule({ section, text, reason }: DroppedConfigRule): string {
  return `${section === "" ? "" : `${section}: `}${text}${reason === undefined ? "" : ` (${reason})`}`;
}

/** Formats each dropped rule once, with its files and line numbers. Names the hosts unless all are affected. */
function formatLostRules(losses: readonly { name: string; rules: DroppedConfigRule[] }[]): string[] {
  const hostsByRule = new Map<string, Map<string, Set<string>>>();
  for (const { name, rules } of losses)
    for (const rule of rules) {
      const [description, location] = [describeLostRule(rule), `${rule.file}:${rule.line}`];
      const locations = hostsByRule.get(description) ?? new Map<string, Set<string>>();
      locations.set(location, (locations.get(location) ?? new Set<string>()).add(name));
      hostsByRule.set(description, locations);
    }
  return [...hostsByRule].map(([description, locations]) => {
    const places = [...locations].map(([location, names]) =>
      names.size === losses.length ? location : `${location} (${[...names].join(", ")})`,
    );
    return `${places.join(", ")}: ${description}`;
  });
}

/** Lists the directives on a host that the files in `ownConfig.folder` lack, such as an edit made after `init`. */
function findRulesMissingFromOwnConfig(
  config: HostConfig,
  planned: OwnConfigPlan,
  secrets?: Record<string, string>,
): DroppedConfigRule[] {
  const files = renderOwnConfigFiles(planned);
  const compare = (existing: ConfigLine[], path: string, listRules: (lines: ConfigLine[]) => DroppedConfigRule[]) => {
    const text = insertSecrets(files.find((file) => file.path === path)!.text, secrets);
    const keyOf = (rule: DroppedConfigRule): string => `${rule.section}\n${rule.text}`;
    const kept = Map.groupBy(listRules(splitConfigLines(path, text)), keyOf);
    return listRules(existing).filter((rule) => kept.get(keyOf(rule))?.pop() === undefined);
  };
  return [
    ...compare(config.haproxy, HAPROXY_CONFIG_PATH, listHaproxyRules),
    ...compare(config.keepalived, KEEPALIVED_CONFIG_PATH, listKeepalivedRules),
  ];
}

function listHaproxyRules(lines: ConfigLine[]): DroppedConfigRule[] {
  return parseHaproxy(lines).flatMap(({ kind, name, directives }) =>
    directives.map(({ file, line, text }) => ({ file, line, text, section: `${kind} ${name}`.trim() })),
  );
}

/** Works on plain lines, because parseKeepalived() hides the VRRP password, which must match too. */
function listKeepalivedRules(lines: ConfigLine[]): DroppedConfigRule[] {
  return lines
    .map((line) => ({ ...line, section: "", text: line.text.replace(/(^|\s)[#!].*/s, "").trim() }))
    .filter(({ text }) => text !== "");
}

/**
 * Patterns for configuration text that may be followed by a secret. The rest of a matching line is redacted; the file
 * name and line number are enough to find it.
 */
const SECRET_PREFIX_PATTERNS = [
  /auth_pass|passw(or)?d|passphrase|\bpass\b|stats auth|authorization|bearer|secret|token|[-_]key\b|apikey/,
  /\bbasic\\? /,
  /^(pre)?setenv \S+|^\$\w+=|^set-var(-fmt)? \S+/,
  /^(tcp-check send\S*|http-check send .*?\b(hdr \S+|body))/,
  // Values of request headers, and the values that headers, cookies and URL parameters are compared with.
  /^(http-request (set|add|replace)-(header|value) (?!host |x-forwarded-|x-real-ip )\S+|reqi?(add|rep) [^:\s]*)/,
  /\b(f?hdr\w*\((?!host\))|cook\w*\(|urlp\w*\(|url_param\()[^)]*\)/,
  /\?\w+=|\\r\\n/,
  // The arguments of notify and health check scripts may contain secrets.
  /\b(notify\w*|script|misc_path|quorum_up|quorum_down|command) [^\s]+(?= )/,
].map(({ source }) => new RegExp(source, "i"));

/** Removes passwords and control characters from an HAProxy or keepalived directive, so that it is safe to print. */
function redactDirective(text: string): string {
  const printable = text.replaceAll(/\p{Cc}/gu, " ").replaceAll(/(?<=:\/\/)[^\s/]*@/g, "***@");
  const matches = SECRET_PREFIX_PATTERNS.map((pattern) => pattern.exec(printable)).filter((match) => match !== null);
  const end = Math.min(printable.length, ...matches.map((match) => match.index + match[0].length));
  return end === printable.length ? printable : `${printable.slice(0, end).trimEnd()} ***`;
}
