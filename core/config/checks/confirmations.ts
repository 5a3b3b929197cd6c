import type { Problem } from "../problems";
import { names, sortedEntries, type Draft } from "../schema/draft";
import { nearest, quote } from "../schema/messages";
import { appServerIds, otherServerIds } from "./names";
import { STORES } from "../../tiers/store/stores";
import { servingOf } from "./quorum";

/** Lines that allow what can't be undone: each names what it is about. */
export function* checkIntent(draft: Draft, stack: string): Generator<Problem> {
  yield* checkDeletions(draft);
  yield* checkReplacements(draft);
  const { mayDestroy } = draft;
  const cluster = draft.clusterName ?? draft.customer ?? stack;
  if (mayDestroy !== undefined && mayDestroy !== cluster) {
    yield {
      path: "mayDestroy",
      cause: `names ${quote(mayDestroy)}, but this cluster is ${quote(cluster)}`,
      mend: `write \`${cluster}\` if this cluster shall be destroyed, or remove the line`,
    };
  }
}

/** Databases and stores, and none that the file keeps. */
function* checkDeletions({ mayDelete, datacenters, stores }: Draft): Generator<Problem> {
  for (const [index, id] of (mayDelete ?? []).entries()) {
    const name = /^db-(.+)$/.exec(id ?? "")?.[1];
    if (id === undefined) continue;
    const path = `mayDelete[${index}]`;
    if (Object.hasOwn(STORES, id)) {
      if (names(stores).includes(id))
        yield {
          path,
          cause: `allows the deletion of ${id}, but \`stores\` still has it`,
          mend: `remove the line; it is for the run in which \`${id}\` leaves`,
        };
    } else if (name === undefined) {
      yield {
        path,
        cause: `${quote(id)} is no database server, and no store; other servers go when the file no longer has them`,
        mend: "name a database server by its id, for example db-dc3, or remove the line",
      };
    } else if (servingOf(datacenters).includes(name)) {
      yield {
        path,
        cause: `allows the deletion of ${id}, but \`datacenters\` still has ${quote(name)}`,
        mend: `remove the line; it is for the run in which \`${name}\` leaves`,
      };
    }
  }
}

/** Servers that the file has. */
function* checkReplacements({ mayReplace, datacenters, appServers, stores }: Draft): Generator<Problem> {
  if (!datacenters) return;
  const edge = [...otherServerIds({ datacenters, stores }).keys()];
  const apps = sortedEntries(appServers).flatMap(([group, servers]) =>
    appServerIds(group, servers, servingOf(datacenters)),
  );
  const ids = [...edge, ...apps];
  for (const [index, id] of (mayReplace ?? []).entries()) {
    if (id === undefined || ids.includes(id)) continue;
    const meant = nearest(id, ids);
    yield {
      path: `mayReplace[${index}]`,
      cause: `${quote(id)} is no server of this file`,
      mend: meant === undefined ? "name a server by its id, for example lb-dc1" : `did you mean \`${meant}\`?`,
    };
  }
}
