import { join } from "node:path";
import { after, before } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../support/folder.ts";

/** Adds hooks to the calling suite that check out and install a release. */
export function checkOutRelease(release: string): { checkout: string; folder: string } {
  const folder = temporaryFolder();
  const checkout = join(folder.path, release);
  before(async () => {
    await execOrThrow("git", ["worktree", "add", "--quiet", "--detach", checkout, release], { cwd: ROOT });
    await execOrThrow("npm", ["ci", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline"], {
      cwd: checkout,
      timeout: 300_000,
    });
  });
  after(async () => {
    folder.remove();
    await execOrThrow("git", ["worktree", "prune"], { cwd: ROOT });
  });
  return { checkout, folder: folder.path };
}
