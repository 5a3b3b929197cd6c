import { createHmac } from "node:crypto";
import { splitConfigLines } from "../../../base/configLine.ts";
import { expandKeepalived } from "../../../tiers/balancer/expandKeepalived.ts";
import {
  ALL_HOSTS_FOLDER,
  HAPROXY_CONFIG_PATH,
  KEEPALIVED_CONFIG_PATH,
  listSecretPlaceholders,
  OWN_FILE_PATH_PATTERN,
} from "../../ownConfigFiles.ts";
import { parseHaproxy } from "../../../tiers/balancer/parseHaproxy.ts";
import { parseKeepalived } from "../../../tiers/balancer/parseKeepalived.ts";
import { sortUnique } from "../../../base/collections.ts";
import { networkContainsIp, parseIp, parseNetwork } from "../../../config/ip.ts";
import type { Problem } from "../../../config/problems.ts";
import { setSecretHint } from "../../../config/schema/issues.ts";
import type { Secrets, Spec } from "../../../config/spec.ts";
import type { Bind } from "../../../tiers/balancer/plan/haproxy.ts";
import { DAEMON_FEATURES_BY_OS_RELEASE } from "../../../tiers/balancer/plan/osReleases.ts";
import type { LoadBalancer } from "../../../plan/servers.ts";
import type { VirtualAddress } from "../../../tiers/balancer/plan/vrrp.ts";
import { type AddedLine, type OwnFile, problemAtLine } from "./ownFile.ts";
import { planOwnHaproxy } from "./planOwnHaproxy.ts";
import { listOwnVips, type OwnVip, planOwnKeepalived } from "./planOwnKeepalived.ts";
import { warnIpv4OnlyRules } from "./warnIpv4OnlyRules.ts";

/** The operator's files for one load balancer, and the lines that ha-cluster adds to them. */
export interface OwnConfigPlan {
  files: (OwnFile & { added: AddedLine[] })[];
  /** The endpoints on which HAProxy must listen after a push. */
  listeners: Bind[];
  vips: VirtualAddress[];
  /** The interface for the host's own IPv6 address and default route. */
  ipv6Interface: string;
  /** The lines of haproxy.cfg that listen on IPv6 despite `ownConfig.ipv6Ports`. */
  unlistedPorts: Problem[];
  routerIds: number[];
  secretNames: string[];
  /** A keyed hash of the secrets, so that changing one pushes the files again. */
  secretsFingerprint: string;
}

/** Plans the files of each load balancer, in the order of `nodes`. The plans are unusable if there are problems. */
export function planOwnConfig(
  spec: Spec,
  secrets: Secrets,
  nodes: readonly LoadBalancer[],
  files: readonly OwnFile[],
): { plans: OwnConfigPlan[]; problems: Problem[]; warnings: Problem[] } {
  const hostnames = nodes.map(({ hostname }) => hostname);
  const problems = [...checkFiles(spec.ownConfig!.folder, hostnames, files, secrets.ownConfig!)];
  if (problems.length > 0) return { plans: [], problems, warnings: [] };
  const hosts = nodes.map((node) => planHost(spec, secrets, node, selectHostFiles(files, node.hostname)));
  const existingVips = hosts.flatMap((host) => host.existingVips);
  const warnings = [
    ...hosts.flatMap((host) => host.warnings),
    ...warnVrrpMismatch(existingVips),
    ...warnRoutedVips(spec),
  ];
  return {
    plans: hosts.map(({ plan }) => plan),
    problems: [...checkStackVips(spec, nodes, existingVips)],
    warnings: [...new Map(warnings.map((each) => [each.path + each.cause, each])).values()],
  };
}

/** A host's own copy of a file takes precedence over the copy for all hosts. */
function selectHostFiles(files: readonly OwnFile[], hostname: string): OwnFile[] {
  const candidates = [ALL_HOSTS_FOLDER, hostname].flatMap((name) => files.filter(({ host }) => host === name));
  return [...new Map(candidates.map((file) => [file.path, file])).values()];
}

function planHost({ vips, ownConfig }: Spec, secrets: Secrets, node: LoadBalancer, files: OwnFile[]) {
  const linesOf = (path: string) => {
    const { source, text } = files.find((file) => file.path === path)!;
    return splitConfigLines(source, text);
  };
  const sections = parseHaproxy(linesOf(HAPROXY_CONFIG_PATH));
  const statements = parseKeepalived(expandKeepalived(linesOf(KEEPALIVED_CONFIG_PATH), node.hostname));
  const existingVips = listOwnVips(statements, node.externalInterface);
  const release = DAEMON_FEATURES_BY_OS_RELEASE[node.release].haproxy;
  const haproxy = planOwnHaproxy(sections, vips, ownConfig!.ipv6Ports, release);
  const keepalived = planOwnKeepalived(existingVips, vips);
  const added: Record<string, AddedLine[]> = {
    [HAPROXY_CONFIG_PATH]: haproxy.added,
    [KEEPALIVED_CONFIG_PATH]: keepalived.added,
  };
  const secretNames = sortUnique(files.flatMap(({ text }) => listSecretPlaceholders(text)));
  const values = JSON.stringify(["own-config", ...secretNames.map((name) => secrets.ownConfig![name])]);
  const devices = keepalived.vips
    .filter((vip) => vip.interface !== "lo" && vips.some(({ ipv6 }) => ipv6 === vip.address))
    .map((vip) => vip.interface);
  const plan: OwnConfigPlan = {
    files: files.map((file) => ({ ...file, added: added[file.path] ?? [] })),
    listeners: haproxy.listeners,
    vips: keepalived.vips,
    ipv6Interface:
      devices.length === 0 || devices.includes(node.externalInterface) ? node.externalInterface : devices[0]!,
    unlistedPorts: node.external.ipv6 === undefined ? [] : haproxy.unlistedPorts,
    routerIds: existingVips.map(({ routerId }) => routerId),
    secretNames,
    secretsFingerprint: createHmac("sha256", secrets.root).update(values).digest("hex").slice(0, 16),
  };
  const hasIpv6 = vips.some(({ ipv6 }) => ipv6 !== undefined);
  const warnings = [
    ...plan.unlistedPorts,
    ...haproxy.warnings,
    ...(hasIpv6 ? warnIpv4OnlyRules(sections, statements, files) : []),
  ];
  return { plan, existingVips, warnings };
}

function* checkFiles(
  folder: string,
  hostnames: string[],
  files: readonly OwnFile[],
  secrets: Record<string, string>,
): Generator<Problem> {
  for (const hostname of hostnames)
    for (const path of [HAPROXY_CONFIG_PATH, KEEPALIVED_CONFIG_PATH])
      if (!selectHostFiles(files, hostname).some((file) => file.path === path))
        yield {
          path: "ownConfig.folder",
          cause: `has no ${path} for ${hostname}`,
          hint: `create ${folder}/${ALL_HOSTS_FOLDER}${path} or ${folder}/${hostname}${path}`,
        };
  const subfolders = [ALL_HOSTS_FOLDER, ...hostnames];
  for (const file of files) {
    if (subfolders.includes(file.host) && OWN_FILE_PATH_PATTERN.test(file.path)) yield* checkFileText(file, secrets);
    else
      yield {
        path: `(${file.source})`,
        cause: "cannot be installed on a load balancer from this path",
        hint: `move it into etc/haproxy or etc/keepalived in one of the subfolders ${subfolders.join(", ")}, and use only letters, digits and . _ @ + - in its name`,
      };
  }
}

/** Matches text that a push cannot transfer unchanged: binary data, CRLF, and the header line of a file bundle. */
export const UNTRANSFERABLE_TEXT_PATTERN = /[\r\0\uFFFD]|^==> /m;

function* checkFileText({ source, text }: OwnFile, secrets: Record<string, string>): Generator<Problem> {
  const lines = splitConfigLines(source, text);
  const untransferable = lines.find((line) => UNTRANSFERABLE_TEXT_PATTERN.test(line.text));
  if (untransferable)
    yield problemAtLine(
      untransferable,
      "has a carriage return or binary data, or starts with `==> `",
      "save the file as UTF-8 with Unix line endings, or keep it only on the hosts",
    );
  for (const line of lines) {
    if (/^-----BEGIN [A-Z ]*PRIVATE KEY/.test(line.text))
      yield problemAtLine(
        line,
        "has a private key, which would appear in previews and in the Pulumi state",
        `replace the key with <secret:NAME>, and ${setSecretHint(["ownConfig", "secrets", "NAME"])}`,
      );
    for (const name of listSecretPlaceholders(line.text).filter((each) => !Object.hasOwn(secrets, each)))
      yield problemAtLine(line, `the secret ${name} is not set`, setSecretHint(["ownConfig", "secrets", name]));
  }
}

function* checkStackVips({ vips }: Spec, nodes: readonly LoadBalancer[], existing: OwnVip[]): Generator<Problem> {
  for (const { name, ipv4, ipv6 } of vips) {
    if (!existing.some(({ address }) => address === ipv4))
      yield {
        path: `vips.${name}.ipv4`,
        cause: "is not a virtual address in any host's keepalived.conf",
        hint: "set it to an address from `virtual_ipaddress`, or remove the VIP",
      };
    const owner = nodes.find(({ external }) => ipv6 !== undefined && external.ipv6 === ipv6);
    if (owner)
      yield {
        path: `vips.${name}.ipv6`,
        cause: `is already the address of ${owner.hostname}`,
        hint: "use an unused address",
      };
  }
}

function* warnRoutedVips({ vips, external }: Spec): Generator<Problem> {
  for (const { name, ipv6 } of vips)
    if (ipv6 !== undefined && !networkContainsIp(parseNetwork(external.ipv6!.prefix)!, parseIp(ipv6)!))
      yield {
        path: `vips.${name}.ipv6`,
        cause: `is outside ${external.ipv6!.prefix}, so it works only if your provider delivers its range to the hosts' network`,
        hint: "after `pulumi up`, run `ha-cluster verify` on a machine with IPv6",
      };
}

function* warnVrrpMismatch(vips: readonly OwnVip[]): Generator<Problem> {
  const describe = (vip: OwnVip) => `virtual_router_id ${vip.routerId} and advert_int ${vip.advertInterval}`;
  for (const vip of vips) {
    const first = vips.find(({ address }) => address === vip.address)!;
    if (describe(first) !== describe(vip))
      yield problemAtLine(
        vip.block,
        `${vip.address} has ${describe(vip)} here, but ${describe(first)} in ${first.block.file}, so both hosts may become master`,
        "use the same values on all hosts",
      );
  }
}
