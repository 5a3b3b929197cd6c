import { type ConfigFile, file } from "../../base/file";
import { RUNTIMES, runtimeOf } from "./runtimes";

/** The files of the sample applications, which serve until the first release is deployed. Keyed by path. */
export type Samples = Readonly<Record<string, string>>;

/** Lists the files of every runtime's sample application, relative to core/tiers/app. */
export function samplePaths(): string[] {
  return Object.entries(RUNTIMES).flatMap(([name, { sample }]) => sample.map((path) => samplePathOf(name, path)));
}

const SAMPLE_DIRECTORY = "/srv/app/releases/sample/";

/**
 * Whether changing `files` restarts the sample application. That happens if the server runs the sample application, one
 * of its files changes, and the runtime does not support reloading.
 */
export function restartsForSample(server: { runtime: string; release?: unknown }, files: readonly string[]): boolean {
  const reloads = runtimeOf(server).service.start().includes("ExecReload=");
  return server.release === undefined && !reloads && files.some((path) => path.startsWith(SAMPLE_DIRECTORY));
}

export function sampleFiles(runtime: string, samples: Samples): ConfigFile[] {
  return runtimeOf({ runtime }).sample.map((path) =>
    file(SAMPLE_DIRECTORY + path, samples[samplePathOf(runtime, path)]!),
  );
}

function samplePathOf(runtime: string, path: string): string {
  return `${runtime}/sample/${path}`;
}
