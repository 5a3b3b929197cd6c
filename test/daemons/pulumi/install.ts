import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exec, type ExecResult, execOrThrow } from "../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import manifest from "../../../package.json" with { type: "json" };

const NPM_TIMEOUT_MS = 1_800_000;

/** Runs `npm pack` in the checkout, and returns the path of the tarball. */
export async function packTarball(destination: string): Promise<string> {
  const args = ["pack", "--silent", "--pack-destination", destination];
  const output = await execOrThrow("npm", args, { cwd: PACKAGE_ROOT, timeout: NPM_TIMEOUT_MS });
  return join(destination, output.trim().split("\n").at(-1)!);
}

/** The checkout's last commit, as a URL for `npm install`. */
export async function findGitUrl(): Promise<string> {
  return `git+file://${PACKAGE_ROOT}#${(await execOrThrow("git", ["rev-parse", "HEAD"], { cwd: PACKAGE_ROOT })).trim()}`;
}

/** Installs the package into a new folder, together with any other packages. */
export async function installPackage(source: string, folder: string, ...others: string[]): Promise<void> {
  mkdirSync(folder);
  // The dependencies' install scripts are optional, and would download a Pulumi plugin and Node.js headers.
  writeFileSync(join(folder, "package.json"), JSON.stringify({ allowScripts: manifest.allowScripts }));
  const args = ["install", "--prefer-offline", "--no-audit", "--no-fund", source, ...others];
  await execOrThrow("npm", args, { cwd: folder, timeout: NPM_TIMEOUT_MS });
}

/** Runs the installed `ha-cluster` in its project folder. */
export function runInstalled(
  folder: string,
  args: string[],
  env: NodeJS.ProcessEnv,
  cwd = folder,
): Promise<ExecResult> {
  return exec(join(folder, "node_modules", ".bin", "ha-cluster"), args, { cwd, env });
}
