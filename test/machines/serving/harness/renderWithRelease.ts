import { cpSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { execOrThrow } from "../../../../clients/process/exec.ts";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import type { ClusterSettings, RenderedCluster } from "./renderCluster.ts";

/** The last release whose load balancers limited the connections to each application server. */
export const RELEASE_WITHOUT_PROXY = "65dddb98";

/** Runs `renderCluster` with the code of an earlier commit. */
export async function renderWithRelease(commit: string, settings: ClusterSettings): Promise<RenderedCluster> {
  const folder = temporaryFolder();
  try {
    await execOrThrow("sh", ["-c", 'git archive "$0" core | tar -x -C "$1"', commit, folder.path], { cwd: ROOT });
    symlinkSync(join(ROOT, "node_modules"), join(folder.path, "node_modules"));
    symlinkSync("../../render/app", join(folder.path, "core/tiers/app/render")); // where those files used to be
    const module = join(relative(ROOT, import.meta.dirname), "renderCluster.ts");
    cpSync(join(ROOT, module), join(folder.path, module));
    const script = `JSON.stringify(require("./${module}").renderCluster(${JSON.stringify(settings)}))`;
    const output = await execOrThrow(process.execPath, ["--require", "tsx/cjs", "-p", script], { cwd: folder.path });
    return JSON.parse(output) as RenderedCluster;
  } finally {
    folder.remove();
  }
}
