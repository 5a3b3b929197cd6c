import { Document, type YAMLMap } from "yaml";
import { splitConfigLines } from "../../../core/base/configLine.ts";
import { EncryptedSecret } from "../../../core/base/encrypted.ts";
import { expandKeepalived } from "../../../core/tiers/balancer/expandKeepalived.ts";
import { HAPROXY_CONFIG_PATH } from "../../../core/hosts/ownConfigFiles.ts";
import { parseHaproxy } from "../../../core/tiers/balancer/parseHaproxy.ts";
import { parseKeepalived } from "../../../core/tiers/balancer/parseKeepalived.ts";
import { PULUMI_CONFIG_PREFIX } from "../../../core/config/engineValues.ts";
import { formatProblem, formatProblems } from "../../../core/config/problems.ts";
import { validate } from "../../../core/config/validate.ts";
import { listOwnVips, type OwnVip } from "../../../core/hosts/plan/ownConfig/planOwnKeepalived.ts";
import { warnIpv4OnlyRules } from "../../../core/hosts/plan/ownConfig/warnIpv4OnlyRules.ts";
import { collectOwnFiles } from "./collectOwnFiles.ts";
import { listPossibleSecrets } from "./extractSecrets.ts";
import type { FoundLoadBalancer } from "./readLoadBalancer.ts";

/** A well-formed host key that no host has. `ha-cluster plan` accepts it, and every login fails. */
const PLACEHOLDER_HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

export interface OwnConfigStack {
  /** The stack file, without secrets. */
  text: string;
  /** The contents of `ownConfig.folder`, by path in the project. */
  files: Record<string, string>;
  /** The secrets to set, by stack file key. */
  secrets: Record<string, string>;
  warnings: string[];
}

/** Describes hand-built load balancers as a stack with `ownConfig`. Throws if they cannot be adopted. */
export function generateOwnConfigStack(
  stackName: string,
  found: readonly FoundLoadBalancer[],
  privateKey: string,
  folder = "load-balancers",
): OwnConfigStack {
  // A rollout changes the first host last, so the host that is normally the VRRP master comes first.
  const hosts = found
    .map((host) => ({ ...host, vips: listAdoptableVips(host) }))
    .sort((a, b) => b.vips[0]!.priority - a.vips[0]!.priority);
  const allVips = hosts.flatMap((host) => host.vips);
  const vips = allVips.filter((vip) => vip === allVips.find(({ address }) => address === vip.address));
  const { files, secrets } = collectOwnFiles(hosts, folder);
  const device = vips[0]!.interface;
  const config = {
    machines: {
      source: "existing",
      loadBalancers: Object.fromEntries(hosts.map((host, index) => [`dc${index + 1}`, describeHost(host, vips)])),
    },
    interfaces: { external: device },
    vips: Object.fromEntries(vips.map(({ address }, index) => [`vip${index + 1}`, { ipv4: address }])),
    ownConfig: { folder },
  };
  const withSecrets = { ...config, machines: { ...config.machines, privateKey }, rootSecret: new EncryptedSecret() };
  const { problems } = validate(withSecrets, stackName);
  if (problems.length > 0) throw new Error(formatProblems(problems, "the stack file for these hosts"));
  const ipv4OnlyRules = files
    .filter(({ path }) => path === HAPROXY_CONFIG_PATH)
    .flatMap(({ source, text }) => [...warnIpv4OnlyRules(parseHaproxy(splitConfigLines(source, text)), [], files)]);
  return {
    text: renderStackFile(config, vips, folder),
    files: Object.fromEntries(files.map(({ source, text }) => [source, text])),
    secrets: {
      "machines.privateKey": privateKey,
      ...Object.fromEntries(Object.entries(secrets).map(([name, value]) => [`ownConfig.secrets.${name}`, value])),
    },
    warnings: [
      `Secrets moved into the stack file: ${Object.keys(secrets).join(", ") || "none"}. Check ${folder}/ for others before you commit it.`,
      ...files
        .flatMap(({ source, text }) => listPossibleSecrets(splitConfigLines(source, text)))
        .map(
          ({ file, line }) =>
            `${file}:${line} may contain a secret. If so, replace it with <secret:NAME>, and set ownConfig.secrets.NAME.`,
        ),
      ...warnUnknownConfigIds(hosts),
      ...files
        .filter(({ text }) => text.includes("<secret:private-key"))
        .map(
          ({ source }) =>
            `Delete ${source} if a tool on the hosts renews it, or \`pulumi up\` will refuse the outdated copy.`,
        ),
      ...hosts.flatMap((host) => listHostWarnings(host, host.vips[0]!.interface, device)),
      ...ipv4OnlyRules.map((rule) => `Before you add IPv6:\n${formatProblem(rule)}`),
    ],
  };
}

/** Lists a host's IPv4 VIPs, those on the external interface first. Throws if the host's layout is not supported. */
function listAdoptableVips({ hostname, haproxy, keepalived, files, facts }: FoundLoadBalancer): OwnVip[] {
  const refusal = (cause: string) => new Error(`Cannot adopt ${hostname}: ${cause}`);
  if (haproxy.length === 0 || keepalived.length === 0)
    throw refusal("it lacks haproxy.cfg or keepalived.conf, or ha-cluster already manages it.");
  const extra = haproxy.find(({ file }) => file !== HAPROXY_CONFIG_PATH);
  if (extra)
    throw refusal(
      `haproxy.service also loads ${extra.file}. Merge it into ${HAPROXY_CONFIG_PATH}, and remove its -f option.`,
    );
  // A copy of the files does not show which of them haproxy.service loads.
  const fragments = [...files.keys()].filter(
    (path) =>
      path.endsWith(".cfg") &&
      !haproxy.some(({ file, text }) => file === path || text.replace(/#.*/, "").includes(path)),
  );
  if (!facts && fragments.length > 0)
    throw refusal(
      `HAProxy may also load ${fragments.join(", ")}. If so, merge that into ${HAPROXY_CONFIG_PATH} on the host, and remove its -f option. Then delete it from the copy.`,
    );
  const statements = parseKeepalived(expandKeepalived(keepalived, hostname));
  const vips = listOwnVips(statements, "eth0").filter(({ address }) => !address.includes(":"));
  const webAddresses = haproxy.flatMap(({ text }) => /^\s*bind\s+([\d.]+):(?:80|443)\b/.exec(text)?.[1] ?? []);
  const external =
    vips.find((vip) => vip.interface === facts?.defaultRouteDevice) ??
    vips.find(({ address }) => webAddresses.includes(address));
  const rank = (vip: OwnVip): number => (vip.interface === external?.interface ? 0 : 1);
  if (vips.length > 0) return vips.sort((a, b) => rank(a) - rank(b));
  const { file, line } = statements.find(({ text }) => /^(vrrp_instance|include)/.test(text)) ?? keepalived[0]!;
  throw refusal(
    `${file}:${line}: no vrrp_instance has an IPv4 address in virtual_ipaddress for this host. Write the VIP there, without a condition or variable.`,
  );
}

function warnUnknownConfigIds(hosts: readonly FoundLoadBalancer[]): string[] {
  const ids = hosts.flatMap(({ keepalived }) =>
    keepalived.flatMap(({ text }) => /^\s*@\^?(\S+)/.exec(text)?.[1] ?? []),
  );
  return [...new Set(ids)]
    .filter((id) => !hosts.some(({ hostname }) => hostname.split(".")[0] === id))
    .map(
      (id) =>
        `keepalived.conf has lines for @${id}, but no host has that name. If they set a VIP or an interface, use ${id} as that host's \`hostname\`.`,
    );
}

function describeHost({ hostname, login, facts }: FoundLoadBalancer, vips: readonly OwnVip[]): object {
  const isVip = (address: string): boolean => vips.some((vip) => vip.address === address);
  if (isVip(login.address))
    throw new Error(`${login.address} is a VIP, which moves between the hosts. Give each host's own address.`);
  const own = facts?.addresses.find(({ device, address }) => device === vips[0]!.interface && !isVip(address));
  const ipv4 = own?.address ?? login.address;
  return {
    hostname,
    release: facts?.release ?? "debian-12",
    external: { ipv4 },
    ...(login.address !== ipv4 && { address: login.address }),
    user: login.user,
    ...(login.port !== 22 && { port: login.port }),
    hostKey: facts?.hostKey ?? PLACEHOLDER_HOST_KEY,
  };
}

function listHostWarnings({ hostname, facts }: FoundLoadBalancer, ownDevice: string, device: string): string[] {
  return [
    !facts && `Before \`pulumi up\`, replace the placeholder \`hostKey\` of ${hostname}, and check its \`release\`.`,
    facts?.hasJumpHost && `SSH reaches ${hostname} through another host. Describe that host in the key \`jump\`.`,
    ownDevice !== device &&
      `${hostname} uses ${ownDevice} instead of ${device}. Configure the hosts' own IPv6 addresses yourself, and set \`machines.configureIpv6: false\`.`,
  ].filter((warning) => typeof warning === "string");
}

function renderStackFile(config: Record<string, object>, vips: readonly OwnVip[], folder: string): string {
  const entries = Object.entries(config).map(([key, value]) => [PULUMI_CONFIG_PREFIX + key, value] as const);
  const document = new Document({ config: Object.fromEntries(entries) });
  document.commentBefore = ` HAProxy and keepalived run the files in ${folder}/. To add IPv6, see docs/existing-hosts.md.`;
  for (const [index, vip] of vips.entries()) {
    const node = document.getIn(["config", `${PULUMI_CONFIG_PREFIX}vips`, `vip${index + 1}`]) as YAMLMap;
    node.commentBefore = ` In keepalived.conf: ${vip.instance} on ${vip.interface}, virtual_router_id ${vip.routerId}, advert_int ${vip.advertInterval}`;
  }
  return document.toString({ lineWidth: 0 });
}
