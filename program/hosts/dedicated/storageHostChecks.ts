import { join } from "node:path";
import type { Problem } from "../../../core/config/problems.ts";
import { readScript } from "../../../core/push/readNodeFiles.ts";
import { formatDiskArguments } from "../../../core/tiers/storage/storage.ts";
import type { NewHostCheck } from "./newHostCheck.ts";

const TIER_FOLDER = join(import.meta.dirname, "../../../core/tiers/storage");

/** Checks that a storage host can run DRBD and be fenced, and that a data node's disk is empty or the cluster's own. */
export const STORAGE_HOST_CHECKS: NewHostCheck[] = [
  {
    buildScript: ({ role }) =>
      role === "storage" ? readScript(join(TIER_FOLDER, "on-demand/check-kernel.sh")) : undefined,
    judge: (output, { hostname }) => parseProblems("storage", hostname, output),
  },
  {
    buildScript: ({ volume }) =>
      volume?.disk &&
      `set -- ${formatDiskArguments(volume.disk, volume.size)}\n${readScript(join(TIER_FOLDER, "server/check-disk.sh"))}`,
    judge: (output, { hostname }) => parseProblems("storage.disk", hostname, output),
  },
];

function parseProblems(path: string, hostname: string, output: string): Problem[] {
  return [...output.matchAll(/^(.+)\|(.+)$/gm)].map(([, cause, hint]) => ({
    path,
    cause: `${hostname} ${cause!}`,
    hint: hint!,
  }));
}
