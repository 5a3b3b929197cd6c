import type { Problem } from "../problems.ts";
import { sortedKeys, sortedEntries, type PartialStackFile } from "../schema/draft.ts";
import { findClosestMatch, quote } from "../schema/messages.ts";
import { appServerIds, nonAppServerIds } from "./names.ts";
import { STORES } from "../../tiers/store/stores.ts";
import { servingDatacenterNames } from "./quorum.ts";

/** Validates `mayDelete`, `mayReplace` and `mayDestroy`, which confirm irreversible changes by naming their target. */
export function* checkDestructiveChangeConfirmations(draft: PartialStackFile, stack: string): Generator<Problem> {
  yield* checkMayDelete(draft);
  yield* checkMayReplace(draft);
  yield* checkMayDestroy(draft, stack);
}

export function* checkMayDestroy(draft: PartialStackFile, stack: string): Generator<Problem> {
  const { mayDestroy } = draft;
  const cluster = draft.clusterName ?? draft.customer ?? stack;
  if (mayDestroy !== undefined && mayDestroy !== cluster) {
    yield {
      path: "mayDestroy",
      cause: `is ${quote(mayDestroy)}, but the name of this cluster is ${quote(cluster)}`,
      hint: `set it to \`${cluster}\` to allow destroying this cluster, or remove it`,
    };
  }
}

/** `mayDelete` may list only what holds data, and has been removed from the stack file or is about to be recreated. */
function* checkMayDelete(draft: PartialStackFile): Generator<Problem> {
  const { mayDelete, mayReplace, datacenters, stores, storage } = draft;
  for (const [index, id] of (mayDelete ?? []).entries()) {
    const name = /^db-(.+)$/.exec(id ?? "")?.[1];
    if (id === undefined) continue;
    const path = `mayDelete[${index}]`;
    if (id === "storage") {
      if (storage && storage.nfs === undefined)
        yield {
          path,
          cause: "allows deleting the shared storage, but `storage` is still in the stack file",
          hint: "remove this entry; it is only needed for the update that removes `storage`",
        };
    } else if (Object.hasOwn(STORES, id)) {
      if (sortedKeys(stores).includes(id))
        yield {
          path,
          cause: `allows deleting ${id}, but it is still listed in \`stores\``,
          hint: `remove this entry; it is only needed for the update that removes \`${id}\``,
        };
    } else if (/^(?!db-|lb-).+-.+-\d+$/.test(id)) {
      if (listAppServerIds(draft).includes(id) && !mayReplace?.includes(id))
        yield {
          path,
          cause: `allows deleting the files on ${id}, but that server is neither removed nor in \`mayReplace\``,
          hint: "remove this entry; it is only needed for the update that deletes the server",
        };
    } else if (name === undefined) {
      yield {
        path,
        cause: `${quote(id)} is not a database server, an application server or a store; other servers are deleted without confirmation when you remove them from the stack file`,
        hint: "use the ID of a database server, for example db-dc3, or remove this entry",
      };
    } else if (servingDatacenterNames(datacenters).includes(name)) {
      yield {
        path,
        cause: `allows deleting ${id}, but ${quote(name)} is still listed in \`datacenters\``,
        hint: `remove this entry; it is only needed for the update that removes \`${name}\``,
      };
    }
  }
}

/** `mayReplace` may list only servers that the stack file defines. */
function* checkMayReplace(draft: PartialStackFile): Generator<Problem> {
  const { mayReplace, datacenters, stores, storage } = draft;
  if (!datacenters) return;
  const nonAppIds = [...nonAppServerIds({ datacenters, stores, storage }).keys()];
  const ids = [...nonAppIds, ...listAppServerIds(draft)];
  for (const [index, id] of (mayReplace ?? []).entries()) {
    if (id === undefined || ids.includes(id)) continue;
    const suggestion = findClosestMatch(id, ids);
    yield {
      path: `mayReplace[${index}]`,
      cause: `${quote(id)} is not a server of this stack`,
      hint: suggestion === undefined ? "use a server ID, for example lb-dc1" : `did you mean \`${suggestion}\`?`,
    };
  }
}

function listAppServerIds({ appServers, datacenters }: PartialStackFile): string[] {
  return sortedEntries(appServers).flatMap(([group, servers]) =>
    appServerIds(group, servers, servingDatacenterNames(datacenters)),
  );
}
