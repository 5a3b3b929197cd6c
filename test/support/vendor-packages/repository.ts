import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";

/** The package versions that build.sh provides for each store, oldest first. */
export const VERSIONS = {
  mongodb: ["8.0.22", "8.0.23", "8.0.24", "8.0.25"],
  elasticsearch: ["9.5.0", "9.5.1", "9.5.2"],
} as const;
/** build.sh also provides this version, for the tests that upgrade from it. */
export const ELASTICSEARCH_8 = "8.19.20";
export type VendorStoreName = keyof typeof VERSIONS;

export interface Repository {
  /** The stack file settings that install the first of `VERSIONS` from this repository. */
  keys: { version: string; repository: string; repositoryKey: string };
  close: () => void;
}

/**
 * Builds the repository with build.sh and serves it over HTTP.
 * @param inNamespace wraps a command so that it runs in the network namespace that has `address`
 */
export async function serveRepository(
  store: VendorStoreName,
  address: string,
  inNamespace: (...command: string[]) => [file: string, args: string[]],
): Promise<Repository> {
  const folder = (await execOrThrow(join(import.meta.dirname, "build.sh"), [store], { timeout: 900_000 })).trim();
  const port = 8000 + Object.keys(VERSIONS).indexOf(store);
  const serve = ["python3", "-m", "http.server", "--bind", address, "--directory", folder, `${port}`];
  const server = spawn(...inNamespace("setpriv", "--pdeathsig", "TERM", ...serve), { stdio: "ignore" });
  const repository = `http://${address}:${port}`;
  const fetchKey = () => exec(...inNamespace("curl", "-fs", "--noproxy", "*", `${repository}/key.asc`));
  await until("the repository to answer", fetchKey, ({ code }) => code === 0);
  const repositoryKey = readFileSync(join(folder, "key.asc"), "utf8");
  return { keys: { version: VERSIONS[store][0], repository, repositoryKey }, close: () => server.kill() };
}
