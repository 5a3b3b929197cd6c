import { buildSecrets, buildSpec } from "../config/build.ts";
import { checkMayDestroy } from "../config/checks/confirmations.ts";
import { checkExistingHosts } from "./checks/existing.ts";
import { checkExternalNetwork } from "../config/checks/external.ts";
import { checkMachineSource, hasKeyAtPath } from "../config/checks/machineSource.ts";
import { checkNames } from "../config/checks/names.ts";
import { checkRootSecretStrength } from "../config/checks/secrets.ts";
import { checkVips } from "../tiers/balancer/checks/vips.ts";
import type { Problem } from "../config/problems.ts";
import { type PartialStackFile, sortedKeys, validateSchema } from "../config/schema/draft.ts";
import { formatKeyPath } from "../config/schema/messages.ts";
import { stackFileSchema } from "../config/schema/stackFile.ts";
import type { DeployedLayout } from "../config/slots.ts";
import { MAX_DATACENTERS } from "../config/schema/datacenters.ts";
import type { Secrets, Spec } from "../config/spec.ts";

/** The top-level keys of a stack with `ownConfig`. The other keys describe files that ha-cluster would generate. */
const APPLICABLE_KEYS = [
  "customer",
  "machines",
  "ownConfig",
  "vips",
  "external",
  "interfaces",
  "rootSecret",
  "mayDestroy",
];

export const GENERATED_CONFIG_KEYS = [
  ...Object.keys(stackFileSchema.shape).flatMap((key) => (APPLICABLE_KEYS.includes(key) ? [] : [[key]])),
  ["external", "ipv4"],
  ["external", "vipRanges"],
  ["interfaces", "internal"],
];

/** Validates a stack whose load balancers run the operator's own haproxy.cfg and keepalived.conf. */
export function validateOwnConfigStack(
  raw: Record<string, unknown>,
  stack: string,
  deployed: DeployedLayout,
): { spec: Spec; secrets: Secrets } | Problem[] {
  const { draft } = validateSchema(raw);
  if (draft.machines?.source !== "existing")
    return [
      {
        path: "ownConfig",
        cause: "applies only to existing hosts, but `machines.source` is not `existing`",
        hint: "remove it, or create a stack for your load balancers with `ha-cluster init --from-hosts`",
      },
    ];
  const inapplicable = [...checkInapplicableKeys(raw, draft)];
  if (inapplicable.length > 0) return inapplicable;
  const { stackFile, problems } = validateSchema(addImpliedKeys(raw, draft));
  if (!stackFile) return problems;
  const { vips, datacenters } = stackFile;
  const interfaces = { external: stackFile.interfaces.external };
  problems.push(...checkMachineSource(draft, raw), ...checkValues({ ...draft, vips, datacenters, interfaces }, stack));
  if (problems.length > 0) return problems;
  return { spec: buildSpec(stackFile, stack, deployed), secrets: buildSecrets(stackFile) };
}

function* checkInapplicableKeys(raw: object, { machines, vips }: PartialStackFile): Generator<Problem> {
  const paths = [
    ...GENERATED_CONFIG_KEYS,
    ...sortedKeys(machines?.loadBalancers).map((name) => ["machines", "loadBalancers", name, "internal"]),
    ...sortedKeys(vips).flatMap((name) => ["primary", "advertised", "slot"].map((key) => ["vips", name, key])),
  ];
  for (const path of paths.filter((each) => hasKeyAtPath(raw, each)))
    yield {
      path: formatKeyPath(path),
      cause: "has no effect with `ownConfig`, because your own files configure HAProxy and keepalived",
      hint: "remove it, and edit the files in `ownConfig.folder` instead",
    };
}

/**
 * Adds the keys that the schema requires of every stack. ha-cluster configures no IPv4 network with `ownConfig`, so the
 * external and internal networks get the placeholder 0.0.0.0, which is never rendered. Each host is its own datacenter.
 */
function addImpliedKeys(raw: Record<string, unknown>, { machines, vips }: PartialStackFile): object {
  const hosts = sortedKeys(machines?.loadBalancers);
  const perHost = (value: (name: string) => object) => Object.fromEntries(hosts.map((name) => [name, value(name)]));
  const [firstVip] = sortedKeys(vips);
  const unspecified = "0.0.0.0";
  return mergeDefaults(raw, {
    datacenters: perHost(() => ({})),
    machines: {
      loadBalancers: perHost((name) => ({ internal: machines!.loadBalancers![name]?.external?.ipv4 ?? unspecified })),
    },
    external: { ipv4: { cidr: `${unspecified}/32`, gateway: unspecified }, vipRanges: [] },
    internal: { cidr: `${unspecified}/32`, vip: unspecified },
    vips: firstVip === undefined ? {} : { [firstVip]: { primary: true } },
    services: {},
    appServers: {},
  }) as object;
}

function mergeDefaults(value: unknown, defaults: unknown): unknown {
  if (value === undefined) return defaults;
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  const merged: Record<string, unknown> = { ...value };
  for (const [key, each] of Object.entries(defaults as object)) merged[key] = mergeDefaults(merged[key], each);
  return merged;
}

function* checkValues(draft: PartialStackFile, stack: string): Generator<Problem> {
  const count = sortedKeys(draft.datacenters).length;
  if (count < 1 || count > MAX_DATACENTERS)
    yield {
      path: "machines.loadBalancers",
      cause: `has ${count} hosts`,
      hint: `list 1 to ${MAX_DATACENTERS} load balancers`,
    };
  const external = yield* checkExternalNetwork({ external: draft.external ?? {} });
  yield* checkNames(draft, stack);
  // Providers often assign a separate range for VIPs.
  yield* checkVips(draft, { ...external, networks: {} });
  yield* checkExistingHosts(draft, external, undefined);
  yield* checkRootSecretStrength(draft.rootSecret);
  yield* checkMayDestroy(draft, stack);
}
