import type { Problem } from "../../../config/problems.ts";
import { RELEASE_TRANSFER_PORT } from "../../../config/spec.ts";
import { countServersByDatacenter } from "../countServersByDatacenter.ts";
import { RUNTIME_NAMES, expandRuntimeShorthand } from "../runtimeShorthands.ts";
import { sortedKeys, sortedEntries, type PartialStackFile } from "../../../config/schema/draft.ts";
import { formatKeyPath, quote } from "../../../config/schema/messages.ts";
import { servingDatacenterNames } from "../../../config/checks/quorum.ts";
import { HAPROXY_AGENT_PORT } from "../agent.ts";
import { checkAppOptions } from "./options.ts";
import { checkPerDatacenterMap, checkValueIsSupported } from "../../../config/checks/machines.ts";
import { countConcurrentRequests } from "../capacity.ts";
import { RUNTIMES } from "../runtimes.ts";
import { parseCronSchedule } from "../../../base/cron.ts";

/** Ports that are already in use on every application server, each with its error message. */
const RESERVED_APP_SERVER_PORTS = new Map([
  [22, "is already used by SSH on every server"],
  [HAPROXY_AGENT_PORT, "is already used by the HAProxy agent check, which drains application servers"],
  [RELEASE_TRANSFER_PORT, "is already used to copy releases between application servers"],
]);

export function* checkAppGroups(draft: PartialStackFile): Generator<Problem> {
  if (!draft.appServers) return;
  const datacenters = draft.datacenters && sortedKeys(draft.datacenters);
  const serving = servingDatacenterNames(draft.datacenters);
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

/**
 * Validates `processes` and `threads` of an application group. Groups that set neither are not checked, so that
 * existing clusters with the defaults stay valid.
 */
function* checkProcessAndThreadCounts(name: string, { appServers }: PartialStackFile): Generator<Problem> {
  const group = appServers?.[name];
  const runtime = RUNTIMES[expandRuntimeShorthand(group ?? {}).runtime ?? ""];
  const explicitKeys = (["processes", "threads"] as const).filter((key) => group?.[key] !== undefined);
  if (!group || !runtime || explicitKeys.length === 0) return;
  const { capacity, fixedCapacitySetting } = runtime;
  if (fixedCapacitySetting && explicitKeys.includes(fixedCapacitySetting)) {
    const other = fixedCapacitySetting === "threads" ? "processes" : "threads";
    yield {
      path: formatKeyPath(["appServers", name, fixedCapacitySetting]),
      cause: `has no effect with runtime ${group.runtime!}, which handles each request in ${other === "threads" ? "a thread of a single process" : "a separate process"}`,
      hint: `remove it, and set \`${other}\` to the number of concurrent requests per server`,
    };
    return;
  }
  const { processes = capacity.processes, threads = capacity.threads } = group;
  if (countConcurrentRequests({ processes, threads }) > 1) return;
  yield {
    path: formatKeyPath(["appServers", name, explicitKeys[0]!]),
    cause: "is too low: each server would have a single worker, so health checks would queue behind client requests",
    hint: "raise processes × threads to at least 2",
  };
}

function* checkJobSchedules(group: string, { appServers }: PartialStackFile): Generator<Problem> {
  for (const [name, job] of sortedEntries(appServers?.[group]?.jobs)) {
    if (job?.schedule === undefined) continue;
    const parsed = parseCronSchedule(job.schedule);
    if ("problem" in parsed)
      yield {
        path: formatKeyPath(["appServers", group, "jobs", name, "schedule"]),
        cause: `${quote(job.schedule)} ${parsed.problem}`,
        hint: 'write a cron schedule, such as "30 2 * * *" for 02:30 UTC every day',
      };
  }
}
