import { execOrThrow } from "../../clients/process/exec.ts";
import { ROOT } from "./lab/paths.ts";

const RELEASE_0_3_0 = "4de125c0";

/** Installs 0.3.0 in an empty folder, and returns that folder. */
export async function unpackLatestRelease(folder: string): Promise<string> {
  await execOrThrow("sh", ["-c", 'git archive "$0" | tar -x -C "$1"', RELEASE_0_3_0, folder], { cwd: ROOT });
  await execOrThrow("npm", ["ci", "--omit=dev", "--ignore-scripts", "--prefer-offline"], { cwd: folder });
  return folder;
}
