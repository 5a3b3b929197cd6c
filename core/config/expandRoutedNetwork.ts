import { readNetwork } from "./addresses.ts";
import { hasKeyAtPath } from "./checks/machineSource.ts";
import { embedIpv4, formatIp, formatNetwork, type Network, nthIp, parseNetwork } from "./ip.ts";
import type { Problem } from "./problems.ts";
import { type PartialStackFile, sortedEntries, sortedKeys, validateSchema } from "./schema/draft.ts";
import { formatKeyPath } from "./schema/messages.ts";
import type { DeployedLayout } from "./slots.ts";

type RawConfig = Record<string, unknown>;

/** Stands in for the /64 of a subnet pool until Neutron has allocated it. It is never deployed. */
export const PLACEHOLDER_IPV6_PREFIX = "2001:db8::/64";

/** The VIP in slot N has the address at this offset plus N in the front network, after the load balancers. */
const VIP_BASE_OFFSET = 20;
const MAX_FRONT_PREFIX_LENGTH = 27;

const DIRECT_MODE_KEYS = [
  "ipv4.gateway",
  "ipv4.loadBalancers",
  "ipv4.former",
  "ipv6.gateway",
  "ipv6.firstSubnet",
  "ipv6.slaac",
  "ipv6.former",
  "reserveVips",
  "vipRanges",
];

/**
 * Completes a configuration that has `external.routed` with the gateways and VIP addresses of its front network. Later
 * stages can then treat the front network like a provider's network. Any other configuration is returned unchanged.
 */
export function expandRoutedNetwork(
  raw: RawConfig,
  deployed: DeployedLayout,
): { config: RawConfig; problems: Problem[] } {
  const external = raw?.["external"] as { routed?: unknown; ipv4?: object; ipv6?: object } | undefined;
  if (external?.routed !== true) return { config: raw, problems: [] };
  const { draft } = validateSchema(raw);
  const problems = [...checkFrontSubnets(draft, raw), ...checkRoutedSettings(draft, raw)];
  if (problems.length > 0) return { config: raw, problems };

  const { ipv4, ipv6 } = draft.external!;
  const network = parseNetwork(ipv4!.cidr!)!;
  const prefix = ipv6 && parseNetwork(ipv6.prefix ?? deployed.routed?.ipv6Prefix ?? PLACEHOLDER_IPV6_PREFIX);
  const gatewayOf = (subnet: Network): string => formatIp(nthIp(subnet, 1n));
  const vips = { ...(raw["vips"] as Record<string, object>) };
  const vipRanges: string[] = [];
  for (const [name, vip] of sortedEntries(draft.vips)) {
    const address = formatIp(nthIp(network, BigInt(VIP_BASE_OFFSET + (vip?.slot ?? 1))));
    const addresses = { ipv4: address, ...(prefix && { ipv6: embedIpv4(prefix, address) }) };
    if (vip) vips[name] = { ...vips[name], ...addresses };
    // Single addresses keep every allowed address pair a /32 or /128, which OVN needs.
    vipRanges.push(...Object.values(addresses));
  }
  const expanded = {
    ...external,
    ipv4: { ...external.ipv4, gateway: gatewayOf(network) },
    ...(prefix && { ipv6: { ...external.ipv6, prefix: formatNetwork(prefix), gateway: gatewayOf(prefix) } }),
    vipRanges,
  };
  return { config: { ...raw, external: expanded, vips }, problems };
}

function* checkFrontSubnets({ external }: PartialStackFile, raw: RawConfig): Generator<Problem> {
  const { ipv4, ipv6 } = external!;
  const network = yield* readNetwork("external.ipv4.cidr", ipv4?.cidr, "ipv4");
  if (ipv4?.cidr === undefined || (network && network.prefixLength > MAX_FRONT_PREFIX_LENGTH))
    yield {
      path: "external.ipv4.cidr",
      cause: `the front network needs a /${MAX_FRONT_PREFIX_LENGTH} or larger`,
      hint: "set a private network that does not overlap `internal.cidr`, for example 10.80.1.0/24",
    };
  if (!hasKeyAtPath(raw, ["external", "ipv6"])) return;
  const prefix = yield* readNetwork("external.ipv6.prefix", ipv6?.prefix, "ipv6");
  if ((ipv6?.prefix === undefined) === (ipv6?.subnetPool === undefined) || (prefix && prefix.prefixLength !== 64))
    yield {
      path: "external.ipv6",
      cause: "the front network needs either a subnet pool or a /64",
      hint: "set `subnetPool` to a name from `openstack subnet pool list`, or `prefix` to a /64 from the provider",
    };
}

function* checkRoutedSettings({ vips, nameservers }: PartialStackFile, raw: RawConfig): Generator<Problem> {
  const inapplicable = [
    ...DIRECT_MODE_KEYS.map((key) => ["external", ...key.split(".")]),
    ...sortedKeys(vips).flatMap((name) => ["ipv4", "ipv6"].map((family) => ["vips", name, family])),
  ];
  for (const path of inapplicable.filter((each) => hasKeyAtPath(raw, each)))
    yield {
      path: formatKeyPath(path),
      cause: "does not apply with `external.routed`, which assigns addresses automatically",
      hint: "remove it",
    };
  if (nameservers?.length === 0)
    yield {
      path: "nameservers",
      cause: "is required with `external.routed`, because the front network provides no name servers",
      hint: "list the IPv4 addresses of your provider's DNS resolvers",
    };
  if (sortedKeys(vips).length === 0)
    yield { path: "vips", cause: "a cluster needs at least one VIP", hint: "add `ha-cluster:vips: { www: {} }`" };
  const owners = new Map<number, string>();
  for (const [name, { slot = 1 } = {}] of sortedEntries(vips)) {
    if (owners.has(slot))
      yield {
        path: formatKeyPath(["vips", name, "slot"]),
        cause: `\`${name}\` and \`${owners.get(slot)!}\` both have slot ${slot}`,
        hint: "give the new VIP an unused `slot` from 1 to 10. A deployed VIP must keep its slot to keep its public addresses",
      };
    owners.set(slot, name);
  }
}

/** Reports keys that have no effect without `external.routed`, so that they are not silently ignored. */
export function* checkRoutedOnlyKeys({ external, vips }: PartialStackFile, raw: RawConfig): Generator<Problem> {
  if (external?.routed === true) return;
  for (const path of [["external", "ipv6", "subnetPool"], ...sortedKeys(vips).map((name) => ["vips", name, "slot"])])
    if (hasKeyAtPath(raw, path))
      yield { path: formatKeyPath(path), cause: "applies only with `external.routed: true`", hint: "remove it" };
}
