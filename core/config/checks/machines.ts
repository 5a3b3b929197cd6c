import { checkDatabase } from "../../tiers/database/checks/checkDatabase.ts";
import type { Problem } from "../problems.ts";
import { RELEASE_TRANSFER_PORT } from "../spec.ts";
import { countServersByDatacenter } from "../../tiers/app/countServersByDatacenter.ts";
import { RUNTIME_NAMES } from "../../tiers/app/runtimeShorthands.ts";
import { DATABASE_ENGINES } from "../../tiers/database/engines.ts";
import { checkProcessAndThreadCounts } from "./capacity.ts";
import { sortedKeys, sortedEntries, type PartialStackFile } from "../schema/draft.ts";
import { formatNameList, findClosestMatch, formatKeyPath, quote, type KeyPathSegment } from "../schema/messages.ts";
import { servingDatacenterNames } from "./quorum.ts";
import { HAPROXY_AGENT_PORT } from "../../tiers/app/agent.ts";
import { checkJobSchedules } from "./jobs.ts";
import { checkAppOptions } from "../../tiers/app/checks/options.ts";

/** Ports that are already in use on every application server, each with its error message. */
const RESERVED_APP_SERVER_PORTS = new Map([
  [22, "is already used by SSH on every server"],
  [HAPROXY_AGENT_PORT, "is already used by the HAProxy agent check, which drains application servers"],
  [RELEASE_TRANSFER_PORT, "is already used to copy releases between application servers"],
]);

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
  yield* checkValueIsSupported("database.engine", draft.database?.engine, Object.keys(DATABASE_ENGINES));
  yield* checkDatabase(draft);
  if (!draft.appServers) return;
  if (sortedKeys(draft.appServers).length === 0) {
    yield {
      path: "appServers",
      cause: "is empty; a cluster needs at least one group of application servers",
      hint: "add a group, for example `app: { perDatacenter: 1 }`",
    };
  }
  for (const [name, group] of sortedEntries(draft.appServers)) {
    yield* checkGroupPlacement(name, group, datacenters, serving);
    yield* checkValueIsSupported(formatKeyPath(["appServers", name, "runtime"]), group?.runtime, RUNTIME_NAMES);
    yield* checkProcessAndThreadCounts(name, draft);
    yield* checkEnvironmentVariables(name, group);
    for (const kind of ["worker", "job"] as const)
      for (const unit of sortedKeys(group?.[`${kind}s`]).filter(
        (each) => !/^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/.test(each),
      )) {
        yield {
          path: formatKeyPath(["appServers", name, `${kind}s`, unit]),
          cause: `is not a valid ${kind} name; it becomes part of a systemd unit name`,
          hint: "use at most 32 lowercase letters, digits and hyphens, for example queue",
        };
      }
    yield* checkJobSchedules(name, draft);
    if (group) yield* checkAppOptions(name, group);
    const port = group?.port;
    const conflict = port === undefined ? undefined : RESERVED_APP_SERVER_PORTS.get(port);
    if (conflict !== undefined) {
      yield {
        path: formatKeyPath(["appServers", name, "port"]),
        cause: `${port} ${conflict}`,
        hint: "choose a different port, for example 8080",
      };
    }
  }
}

function* checkGroupPlacement(
  name: string,
  group: NonNullable<PartialStackFile["appServers"]>[string],
  datacenters: string[] | undefined,
  serving: string[],
): Generator<Problem> {
  const path = ["appServers", name, "perDatacenter"];
  const { perDatacenter = 1, flavor } = group ?? {};
  const counts = countServersByDatacenter(perDatacenter, serving);
  const used = serving.filter((datacenter) => counts[datacenter]! > 0);
  yield* checkPerDatacenterMap(path, perDatacenter, datacenters, serving, []);
  yield* checkPerDatacenterMap(["appServers", name, "flavor"], flavor, datacenters, serving, used);
  const written = typeof perDatacenter === "number" ? [perDatacenter] : Object.values(perDatacenter);
  if (serving.length > 0 && used.length === 0 && written.every((count) => count === 0))
    yield {
      path: formatKeyPath(path),
      cause: "leaves the group without servers",
      hint: `give it at least one, as in \`{ ${serving[0]!}: 1 }\`, or remove the group`,
    };
}

/** The environment variables that the runtimes' own configuration depends on. */
const RESERVED_VARIABLES = /^(LISTEN_(ADDRESS|PORT)|RELEASE)$/;

function* checkEnvironmentVariables(
  name: string,
  group: NonNullable<PartialStackFile["appServers"]>[string],
): Generator<Problem> {
  for (const key of ["environment", "secrets"] as const) {
    for (const [variable, value] of sortedEntries<unknown>(group?.[key] ?? {})) {
      const path = formatKeyPath(["appServers", name, key, variable]);
      if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(variable)) {
        yield {
          path,
          cause: "is not a valid environment variable name",
          hint: "use letters, digits and `_`, and do not start with a digit",
        };
      } else if (RESERVED_VARIABLES.test(variable)) {
        yield {
          path,
          cause: "is reserved: ha-cluster sets this variable for the application",
          hint: "choose a different name",
        };
      } else if (key === "secrets" && Object.hasOwn(group?.environment ?? {}, variable)) {
        yield { path, cause: "is also set in `environment`", hint: "remove it from either `environment` or `secrets`" };
      }
      if (key === "secrets" && typeof value === "string" && /\p{Cc}/u.test(value.trimEnd())) {
        yield {
          path,
          cause: "contains a line break or another control character, which is not supported in environment variables",
          hint: "encode the value as base64, and decode it in the application",
        };
      }
    }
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

function* checkValueIsSupported(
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
