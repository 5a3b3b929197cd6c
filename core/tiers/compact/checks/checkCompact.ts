import { readHostAddress } from "../../../config/addresses.ts";
import { checkPerDatacenterMap } from "../../../config/checks/machines.ts";
import { findKeys, ROLE_KEYS } from "../../../config/checks/machineSource.ts";
import { networkContainsIp, parseNetwork } from "../../../config/ip.ts";
import type { Problem } from "../../../config/problems.ts";
import { hasKey, type PartialStackFile, sortedEntries, sortedKeys } from "../../../config/schema/draft.ts";
import { formatKeyPath } from "../../../config/schema/messages.ts";

const KEY = "machines.compact";

/** Validates `machines.compact`, and reports the keys that don't go with the chosen layout. */
export function* checkCompact(draft: PartialStackFile, raw: Record<string, unknown>): Generator<Problem> {
  const refuse = (patterns: string[][], cause: string, hint: string): Problem[] =>
    patterns.flatMap((each) => findKeys(raw, each)).map((path) => ({ path: formatKeyPath(path), cause, hint }));
  const inEveryRole = (...keys: string[]): string[][] => ROLE_KEYS.flatMap((role) => keys.map((key) => [...role, key]));
  const { machines, storage, external, nameservers, datacenters } = draft;
  if (!hasKey(machines, "compact")) {
    yield* refuse(inEveryRole("guest"), `applies only with \`${KEY}\``, "remove it");
    return;
  }
  const { compact, source } = machines!;
  if (!compact || source === "existing") return;
  const cause = `does not apply with \`${KEY}\``;
  yield* refuse(inEveryRole("flavor", "image", "bootVolume"), cause, "remove it. `guest` sets the servers' size");
  yield* refuse([["mayReplace"]], cause, "remove it, and recreate a host or a server with `ha-cluster replace`");
  yield* refuse([["internal", "gateway"]], cause, "remove it. The internal network exists only between the hosts");
  if (storage && !hasKey(storage, "nfs"))
    yield {
      path: "storage",
      cause: `needs DRBD and a watchdog, which the servers of \`${KEY}\` cannot have`,
      hint: "name an NFS export of your own in `storage.nfs`",
    };
  if (nameservers?.length === 0)
    yield {
      path: "nameservers",
      cause: `is required with \`${KEY}\``,
      hint: "list the IPv4 addresses of DNS resolvers",
    };

  const [required, ...others] =
    source === "dedicated"
      ? (["addresses", "flavor", "bootVolume"] as const)
      : (["flavor", "addresses", "interface"] as const);
  const patterns = others.map((key) => ["machines", "compact", key]);
  yield* refuse(patterns, `does not apply, because \`machines.source\` is \`${source!}\``, "remove it");
  if (!hasKey(compact, required))
    yield { path: `${KEY}.${required}`, cause: "is missing", hint: `give the hosts' ${required} (docs/compact.md)` };
  yield* checkPerDatacenterMap(
    ["machines", "compact", required],
    compact[required],
    datacenters && sortedKeys(datacenters),
  );
  if (source === "openstack" && external?.routed !== true)
    yield {
      path: "external.routed",
      cause: `must be \`true\` with \`${KEY}\` in OpenStack`,
      hint: "see docs/compact.md",
    };
  yield* checkHostAddresses(draft);
}

function* checkHostAddresses({ machines, internal }: PartialStackFile): Generator<Problem> {
  const network = parseNetwork(internal?.cidr ?? "");
  const seen = new Set<bigint>();
  for (const [name, text] of sortedEntries(machines!.compact!.addresses)) {
    const path = formatKeyPath(["machines", "compact", "addresses", name]);
    const ip = yield* readHostAddress(path, text, "ipv4");
    if (!ip) continue;
    if (seen.has(ip.value)) yield { path, cause: "is another host's address too", hint: "use one host per datacenter" };
    if (network && networkContainsIp(network, ip))
      yield { path, cause: "is inside `internal.cidr`", hint: "give `internal.cidr` a range that the hosts don't use" };
    seen.add(ip.value);
  }
}
