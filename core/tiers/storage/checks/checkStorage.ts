import type { Problem } from "../../../config/problems.ts";
import { hasKey, type PartialStackFile, sortedEntries, sortedKeys } from "../../../config/schema/draft.ts";
import { formatKeyPath, formatNameList, quote } from "../../../config/schema/messages.ts";
import { checkPerDatacenterMap } from "../../../config/checks/machines.ts";
import { servingDatacenterNames } from "../../../config/checks/quorum.ts";
import { normalizeReleasePath } from "../../app/options.ts";
import { findReleasePathProblem } from "../../app/checks/options.ts";

/** Validates `storage`, and the `shared` folders of the application groups. */
export function* checkStorage(draft: PartialStackFile, raw: Record<string, unknown>): Generator<Problem> {
  for (const [name, group] of sortedEntries(draft.appServers)) {
    if (!group?.shared) continue;
    yield* checkSharedFolders(name, group.shared);
    if (!hasKey(draft, "storage") && draft.machines?.source !== "existing")
      yield {
        path: formatKeyPath(["appServers", name, "shared"]),
        cause: "needs shared storage, but `storage` is not set",
        hint: "add `ha-cluster:storage: { size: 50 }` (see docs/storage.md), or remove this key",
      };
  }
  const { storage, datacenters } = draft;
  if (!storage || !datacenters) return;
  if (hasKey(storage, "nfs")) {
    yield* checkKeysBesideExport(Object.keys(raw["storage"] as object));
    return;
  }
  if (!hasKey(storage, "size"))
    yield {
      path: "storage.size",
      cause: "is required, unless `storage.nfs` names an export of your own",
      hint: "set the size in GiB, for example `size: 50`",
    };
  const [all, serving] = [sortedKeys(datacenters), servingDatacenterNames(datacenters)];
  if (all.length < 3)
    yield {
      path: "storage",
      cause: "needs a third datacenter for its quorum node. Without a third vote, a failed data node cannot be fenced",
      hint: "add a third datacenter; `{ witness: true }` is enough",
    };
  const chosen = storage.datacenters;
  if (chosen && (chosen.length !== 2 || serving.filter((name) => chosen.includes(name)).length !== 2))
    yield {
      path: "storage.datacenters",
      cause: "must list exactly two different datacenters, and neither may be a witness",
      hint: `list two of ${formatNameList(serving)}`,
    };
  yield* checkPerDatacenterMap(["storage", "flavor"], storage.flavor, all);
  yield* checkPerDatacenterMap(["storage", "volumeZone"], storage.volumeZone, all, serving);
  yield* checkDisk(draft, all, serving);
  if (storage.backup === true && !hasKey(draft, "backup"))
    yield {
      path: "storage.backup",
      cause: "enables backups, but no backup destination is configured",
      hint: "add `ha-cluster:backup` (see docs/backups.md), or remove this key",
    };
}

function* checkDisk({ storage, machines }: PartialStackFile, all: string[], serving: string[]): Generator<Problem> {
  const path = "storage.disk";
  const isDedicated = machines?.source === "dedicated";
  if (isDedicated !== hasKey(storage, "disk"))
    yield {
      path,
      cause: isDedicated ? "is required on dedicated hosts" : "applies only to dedicated hosts",
      hint: isDedicated ? "name each data node's empty disk, as `ls -l /dev/disk/by-id` shows it there" : "remove it",
    };
  const { disk, datacenters = [] } = storage!;
  if (typeof disk !== "object") return;
  yield* checkPerDatacenterMap(["storage", "disk"], disk, all, serving, []);
  const names = sortedKeys(disk);
  if (names.length !== 2 || datacenters.some((name) => name !== undefined && !names.includes(name)))
    yield {
      path,
      cause: "must have exactly two entries, for the datacenters of the data nodes",
      hint: "list both data nodes' disks, and none for the quorum node",
    };
}

function* checkKeysBesideExport(keys: readonly string[]): Generator<Problem> {
  for (const key of keys.filter((each) => each !== "nfs"))
    yield {
      path: formatKeyPath(["storage", key]),
      cause: "applies only to ha-cluster's storage servers, and a cluster with `storage.nfs` has none",
      hint: key === "backup" ? "remove it, and back up the export on your NFS server" : "remove it, or remove `nfs`",
    };
}

function* checkSharedFolders(group: string, written: readonly (string | undefined)[]): Generator<Problem> {
  const folders = written.map((each) => each && normalizeReleasePath(each));
  for (const [index, folder] of folders.entries()) {
    if (folder === undefined) continue;
    const path = formatKeyPath(["appServers", group, "shared", index]);
    const parent = folders.find((other) => other && folder.startsWith(`${other}/`));
    const problem = findReleasePathProblem(written[index]!);
    if (problem) yield { path, ...problem };
    else if (parent)
      yield { path, cause: `is inside ${quote(parent)}, which is already shared`, hint: "remove this entry" };
  }
}
