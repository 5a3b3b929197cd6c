import { type ConfigLine, splitConfigLines } from "../../../core/base/configLine.ts";
import { HAPROXY_CONFIG_PATH, insertSecrets, KEEPALIVED_CONFIG_PATH } from "../../../core/base/ownConfig.ts";
import { parseHaproxy } from "../../../core/tiers/balancer/parseHaproxy.ts";
import { groupBy } from "../../../core/plan/lint/report.ts";
import type { OwnConfigPlan } from "../../../core/hosts/plan/ownConfig/planOwnConfig.ts";
import { renderOwnConfigFiles } from "../../../core/hosts/render/ownConfig.ts";
import type { DroppedConfigRule, HostConfig } from "./hostConfig.ts";

/** Lists the directives on a host that the files in `ownConfig.folder` lack, such as an edit made after `init`. */
export function findRulesMissingFromOwnConfig(
  config: HostConfig,
  planned: OwnConfigPlan,
  secrets?: Record<string, string>,
): DroppedConfigRule[] {
  const files = renderOwnConfigFiles(planned);
  const compare = (existing: ConfigLine[], path: string, listRules: (lines: ConfigLine[]) => DroppedConfigRule[]) => {
    const text = insertSecrets(files.find((file) => file.path === path)!.text, secrets);
    const keyOf = (rule: DroppedConfigRule): string => `${rule.section}\n${rule.text}`;
    const kept = groupBy(listRules(splitConfigLines(path, text)), keyOf);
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
