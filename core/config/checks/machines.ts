import { checkDatabase } from "./database";
import type { Problem } from "../problems";
import { RELEASE_PORT } from "../spec";
import { RUNTIMES } from "../../tiers/app/runtimes";
import { ENGINES } from "../../tiers/database/engines";
import { checkCapacity } from "./capacity";
import { isGiven, names, sortedEntries, type Draft } from "../schema/draft";
import { listNames, nearest, pathText, quote, type PathPart } from "../schema/messages";
import { servingOf } from "./quorum";
import { AGENT_PORT } from "../../tiers/app/agent";

/** Ports that application servers themselves listen on. */
const TAKEN = new Map([
  [22, "is the SSH server's port on every machine"],
  [AGENT_PORT, "is the port on which load balancers ask whether to drain a server"],
  [RELEASE_PORT, "is the port on which application servers give each other their release"],
]);

export function* checkMachines(draft: Draft): Generator<Problem> {
  const datacenters = draft.datacenters && names(draft.datacenters);
  const serving = servingOf(draft.datacenters);
  yield* checkPerDatacenter(["loadBalancers", "flavor"], draft.loadBalancers?.flavor, datacenters, serving);
  yield* checkPerDatacenter(["database", "flavor"], draft.database?.flavor, datacenters);
  for (const [name, store] of sortedEntries(draft.stores))
    yield* checkPerDatacenter(["stores", name, "flavor"], store?.flavor, datacenters);
  for (const [name, version] of sortedEntries(draft.loadBalancers?.packages ?? {})) {
    yield* checkVersion(`loadBalancers.packages.${name}`, version);
  }
  yield* checkSupported("database.engine", draft.database?.engine, Object.keys(ENGINES));
  yield* checkDatabase(draft);
  if (!draft.appServers) return;
  if (names(draft.appServers).length === 0) {
    yield {
      path: "appServers",
      cause: "is empty; a cluster needs at least one group of application servers",
      mend: "write for example `app: { perDatacenter: 1 }`",
    };
  }
  for (const [name, group] of sortedEntries(draft.appServers)) {
    yield* checkPerDatacenter(["appServers", name, "perDatacenter"], group?.perDatacenter, datacenters, serving);
    yield* checkPerDatacenter(["appServers", name, "flavor"], group?.flavor, datacenters, serving);
    yield* checkSupported(pathText(["appServers", name, "runtime"]), group?.runtime, Object.keys(RUNTIMES));
    yield* checkCapacity(name, draft);
    yield* checkEnvironment(name, group);
    for (const worker of names(group?.workers).filter((each) => !/^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/.test(each))) {
      yield {
        path: pathText(["appServers", name, "workers", worker]),
        cause: "can't be part of a service's name",
        mend: "write small letters, digits and hyphens, for example queue",
      };
    }
    for (const key of ["migrate", "workers"] as const) {
      if (group?.[key] === undefined || group.release !== undefined) continue;
      yield {
        path: pathText(["appServers", name, key]),
        cause: "is run in the folder of the group's `release`, and there is none",
        mend: "add `release`, the path of the application, or remove this",
      };
    }
    const port = group?.port;
    const user = port === undefined ? undefined : TAKEN.get(port);
    if (user !== undefined) {
      yield {
        path: pathText(["appServers", name, "port"]),
        cause: `${port} ${user}`,
        mend: "choose another port, for example 8080",
      };
    }
  }
}

/** What the program itself tells applications; see core/render/app/files.ts. */
const TOLD = /^(LISTEN_(ADDRESS|PORT)|SERVER_NAME|DATACENTER|RELEASE)$/;
/** Only where the database is the program's as well. */
const TOLD_OF_DATABASE = /^DATABASE_/;

function* checkEnvironment(name: string, group: NonNullable<Draft["appServers"]>[string]): Generator<Problem> {
  for (const key of ["environment", "secrets"] as const) {
    for (const [variable, value] of sortedEntries<unknown>(group?.[key] ?? {})) {
      const path = pathText(["appServers", name, key, variable]);
      if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(variable)) {
        yield {
          path,
          cause: "is no name of an environment variable",
          mend: "write letters, digits and `_`, and no digit first",
        };
      } else if (TOLD.test(variable) || (TOLD_OF_DATABASE.test(variable) && !isGiven(group ?? {}, "hosts"))) {
        yield { path, cause: "is what this program itself tells the application", mend: "choose another name" };
      } else if (key === "secrets" && Object.hasOwn(group?.environment ?? {}, variable)) {
        yield { path, cause: "is in `environment`, too", mend: "leave one of the two" };
      }
      if (key === "secrets" && typeof value === "string" && /\p{Cc}/u.test(value.trimEnd())) {
        yield {
          path,
          cause: "has a line break or another control character, which an environment variable can't have here",
          mend: "encode it (base64), and have the application decode it",
        };
      }
    }
  }
}

/** A map per datacenter names each that has such servers, and nothing else. */
function* checkPerDatacenter(
  path: PathPart[],
  value: unknown,
  datacenters: string[] | undefined,
  having = datacenters ?? [],
): Generator<Problem> {
  if (typeof value !== "object" || value === null || !datacenters) return;
  for (const name of names(value as Record<string, unknown>)) {
    if (datacenters.includes(name)) {
      if (!having.includes(name))
        yield {
          path: pathText([...path, name]),
          cause: `${quote(name)} is a witness, and has no such servers`,
          mend: "remove it",
        };
      continue;
    }
    const meant = nearest(name, datacenters);
    yield {
      path: pathText([...path, name]),
      cause: `${quote(name)} is no datacenter of this stack`,
      mend: meant === undefined ? `name one of ${listNames(datacenters)}` : `did you mean \`${meant}\`?`,
    };
  }
  const missing = having.filter((name) => !Object.hasOwn(value, name));
  if (missing.length > 0) {
    yield {
      path: pathText(path),
      cause: `says nothing for ${listNames(missing)}`,
      mend: "name every datacenter, or write one value for all of them",
    };
  }
}

/** deb-version(7); it becomes a word of apt's command line. */
function* checkVersion(path: string, version: string | undefined): Generator<Problem> {
  if (version === undefined || /^(\d+:)?\d[A-Za-z0-9.+~-]*$/.test(version)) return;
  yield {
    path,
    cause: `${quote(version)} can't be the version of a Debian package`,
    mend: "write one that `apt-cache policy` shows on a load balancer, for example 2.6.12-1+deb12u3",
  };
}

function* checkSupported(path: string, value: string | undefined, supported: readonly string[]): Generator<Problem> {
  if (value === undefined || supported.includes(value)) return;
  const meant = nearest(value, supported);
  yield {
    path,
    cause: `${quote(value)} is not supported by this release; ${listNames(supported)} ${supported.length > 1 ? "are" : "is"}`,
    mend: meant === undefined ? `write ${supported.join(" or ")}, or leave the line out` : `did you mean \`${meant}\`?`,
  };
}
