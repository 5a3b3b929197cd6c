import { type ConfigFile, file, secretFile } from "../../base/file.ts";
import {
  KEEPALIVED_CONFIG_PATH,
  listSecretPlaceholders,
  OWN_CONFIG_MARKER_PATH,
  OWN_SECRETS_FOLDER,
} from "../ownConfigFiles.ts";
import type { AddedLine, OwnFile } from "../plan/ownConfig/ownFile.ts";
import type { OwnConfigPlan } from "../plan/ownConfig/planOwnConfig.ts";

/** Renders the operator's files with ha-cluster's additions. The secret placeholders are replaced on the server. */
export function renderOwnConfigFiles({ files, listeners, vips, secretsFingerprint }: OwnConfigPlan): ConfigFile[] {
  const listenerLines = listeners.map(({ address, port }) => `${address} ${port}\n`);
  return [
    ...files.map((each) => ({ path: each.path, mode: chooseMode(each), text: addLines(each.text, each.added) })),
    file(OWN_CONFIG_MARKER_PATH, `SECRETS_FINGERPRINT=${secretsFingerprint}\n`),
    file("/etc/ha-cluster/vips", vips.map((vip) => `${vip.interface} ${vip.address}/${vip.prefixLength}\n`).join("")),
    ...(listeners.length > 0 ? [file("/etc/ha-cluster/listeners", listenerLines.join(""))] : []),
  ];
}

export function renderOwnSecretFiles(
  { secretNames }: OwnConfigPlan,
  values: Record<string, string> = {},
): ConfigFile[] {
  return secretNames.map((name) => secretFile(`${OWN_SECRETS_FOLDER}/${name}`, `${values[name] ?? ""}\n`));
}

/** Returns the mode of a new file. Both daemons read files as root, but keepalived may run scripts as another user. */
function chooseMode({ path, text }: OwnFile): ConfigFile["mode"] {
  if (!text.startsWith("#!/") || path === KEEPALIVED_CONFIG_PATH) return "0640";
  return listSecretPlaceholders(text).length > 0 ? "0700" : "0755";
}

function addLines(text: string, added: readonly AddedLine[]): string {
  const addedAfter = (line: number): string[] =>
    added.filter(({ after }) => after === line).map((each) => `${each.text} # added by ha-cluster`);
  return [...addedAfter(0), ...text.split("\n").flatMap((line, index) => [line, ...addedAfter(index + 1)])].join("\n");
}
