import { join } from "node:path";
import type { Problem } from "../../core/config/problems";
import { readScript } from "../../core/scripts/readNodeFiles";
import { formatDiskArguments } from "../../core/tiers/storage/storage";
import type { NewHostCheck } from "./newHostCheck";

const TIER_FOLDER = join(__dirname, "../../core/tiers/storage");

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
      `set -- ${formatDiskArguments(volume.disk, volume.size)}\n${readScript(join(TIER_FOLDER, "node/check-disk.sh"))}`,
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
