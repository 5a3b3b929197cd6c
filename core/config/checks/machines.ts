import type { Problem } from "../problems.ts";
import { sortedKeys, sortedEntries, type PartialStackFile } from "../schema/draft.ts";
import { formatNameList, findClosestMatch, formatKeyPath, quote, type KeyPathSegment } from "../schema/messages.ts";
import { servingDatacenterNames } from "./quorum.ts";

export function* checkServerSettings(draft: PartialStackFile): Generator<Problem> {
  const datacenters = draft.datacenters && sortedKeys(draft.datacenters);
  const serving = servingDatacenterNames(draft.datacenters);
  yield* checkPerDatacenterMap(["loadBalancers", "flavor"], draft.loadBalancers?.flavor, datacenters, serving);
  yield* checkPerDatacenterMap(["database", "flavor"], draft.database?.flavor, datacenters);
  for (const [name, store] of sortedEntries(draft.stores))
    yield* checkPerDatacenterMap(["stores", name, "flavor"], store?.flavor, datacenters);
  for (const [name, version] of sortedEntries(draft.loadBalancers?.packages ?? {})) {
    yield* checkPackageVersion(`loadBalancers.packages.${name}`, version);
  }
}

/** Checks that a per-datacenter map has an entry for each datacenter in `required`, and none outside `allowed`. */
export function* checkPerDatacenterMap(
  path: KeyPathSegment[],
  value: unknown,
  datacenters: string[] | undefined,
  allowed = datacenters ?? [],
  required = allowed,
): Generator<Problem> {
  if (typeof value !== "object" || value === null || !datacenters) return;
  for (const name of sortedKeys(value as Record<string, unknown>)) {
    if (datacenters.includes(name)) {
      if (!allowed.includes(name))
        yield {
          path: formatKeyPath([...path, name]),
          cause: `${quote(name)} is a witness datacenter, which has no servers of this kind`,
          hint: "remove it",
        };
      continue;
    }
    const suggestion = findClosestMatch(name, datacenters);
    yield {
      path: formatKeyPath([...path, name]),
      cause: `${quote(name)} is not listed in \`datacenters\``,
      hint: suggestion === undefined ? `use one of ${formatNameList(datacenters)}` : `did you mean \`${suggestion}\`?`,
    };
  }
  const missing = required.filter((name) => !Object.hasOwn(value, name));
  if (missing.length > 0) {
    yield {
      path: formatKeyPath(path),
      cause: `has no entry for ${formatNameList(missing)}`,
      hint: "add an entry for every datacenter, or use a single value for all of them",
    };
  }
}

/** Checks the syntax of deb-version(7). The version is passed to apt on the command line. */
function* checkPackageVersion(path: string, version: string | undefined): Generator<Problem> {
  if (version === undefined || /^(\d+:)?\d[A-Za-z0-9.+~-]*$/.test(version)) return;
  yield {
    path,
    cause: `${quote(version)} is not a valid Debian package version`,
    hint: "use a version that `apt-cache policy` lists on a load balancer, for example 2.6.12-1+deb12u3",
  };
}

export function* checkValueIsSupported(
  path: string,
  value: string | undefined,
  supported: readonly string[],
): Generator<Problem> {
  if (value === undefined || supported.includes(value)) return;
  const suggestion = findClosestMatch(value, supported);
  yield {
    path,
    cause: `${quote(value)} is not supported by this version of ha-cluster; supported: ${formatNameList(supported)}`,
    hint:
      suggestion === undefined
        ? `use ${supported.join(" or ")}, or remove the key to use the default`
        : `did you mean \`${suggestion}\`?`,
  };
}
