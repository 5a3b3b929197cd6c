import { dirname, join } from "node:path";
import type { ConfigLine } from "../../../core/base/configLine.ts";
import {
  ALL_HOSTS_FOLDER,
  HAPROXY_CONFIG_PATH,
  KEEPALIVED_CONFIG_PATH,
  OWN_FILE_PATH_PATTERN,
} from "../../../core/hosts/ownConfigFiles.ts";
import { parseHaproxy } from "../../../core/tiers/balancer/parseHaproxy.ts";
import type { OwnFile } from "../../../core/hosts/plan/ownConfig/ownFile.ts";
import { UNTRANSFERABLE_TEXT_PATTERN } from "../../../core/hosts/plan/ownConfig/planOwnConfig.ts";
import { extractSecrets, SECRET_NAME } from "./extractSecrets.ts";
import type { FoundLoadBalancer } from "./readLoadBalancer.ts";

/** Matches directives whose files may hold secrets in an unknown format. Those files stay on the hosts. */
const SECRET_FILE_DIRECTIVE = new RegExp(
  String.raw`^lua-|tls-ticket-keys|jwt_verify|http_auth_(?:bearer|pass)|\(${SECRET_NAME}\)`,
  "i",
);

/** Builds the contents of `ownConfig.folder`. A file that is the same on all hosts is stored once. */
export function collectOwnFiles(
  hosts: readonly FoundLoadBalancer[],
  folder: string,
): { files: OwnFile[]; secrets: Record<string, string> } {
  const secrets: Record<string, string> = {};
  const texts = hosts.map(
    (host) =>
      new Map([
        ...listReferencedFiles(host),
        [HAPROXY_CONFIG_PATH, joinLines(host, host.haproxy)],
        [KEEPALIVED_CONFIG_PATH, joinLines(host, host.keepalived)],
      ]),
  );
  const files = hosts.flatMap(({ hostname }, index) =>
    [...texts[index]!].flatMap(([path, text]) => {
      const isShared = texts.every((each) => each.get(path) === text);
      if (isShared && index > 0) return [];
      const host = isShared ? ALL_HOSTS_FOLDER : hostname;
      return [{ source: join(folder, host, path), host, path, text: extractSecrets(text, secrets) }];
    }),
  );
  return { files, secrets };
}

/** Joins lines with Unix line endings. In comments, bytes that are not UTF-8 become question marks. */
function joinLines({ hostname }: FoundLoadBalancer, lines: readonly ConfigLine[]): string {
  return lines
    .map(({ file, line, text }) => {
      if (/^[^#!]*\uFFFD/.test(text))
        throw new Error(`Cannot adopt ${hostname}: ${file}:${line} is not UTF-8 text. Convert the file with iconv.`);
      return `${text.replace(/\r+$/, "").replaceAll("\uFFFD", "?")}\n`;
    })
    .join("");
}

/** Selects the certificates, lists, maps and pages that haproxy.cfg names, and that a push can reproduce exactly. */
function listReferencedFiles({ haproxy, files, unmodifiedPackageFiles }: FoundLoadBalancer): [string, string][] {
  const pathsIn = (texts: string[]): string[] => texts.flatMap((text) => text.match(/\/etc(\/[\w.@+-]+)+/g) ?? []);
  const directives = parseHaproxy(haproxy).flatMap((section) => section.directives.map(({ text }) => text));
  const named = pathsIn(directives.filter((text) => !SECRET_FILE_DIRECTIVE.test(text)));
  const inCertificateLists = pathsIn(named.map((path) => files.get(path) ?? ""));
  return [...files].filter(([path, text]) => {
    const isCertificateInUse =
      text.includes("-----BEGIN ") && (named.includes(dirname(path)) || inCertificateLists.includes(path));
    const isTransferable =
      OWN_FILE_PATH_PATTERN.test(path) && text.endsWith("\n") && !UNTRANSFERABLE_TEXT_PATTERN.test(text);
    return (named.includes(path) || isCertificateInUse) && isTransferable && !unmodifiedPackageFiles.includes(path);
  });
}
