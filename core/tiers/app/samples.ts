import { type ConfigFile, file } from "../../base/file";
import { RUNTIMES, runtimeOf } from "./runtimes";

/** The files of the sample applications, which serve until the first release is deployed. Keyed by {@link samplePaths}. */
export type Samples = Readonly<Record<string, string>>;

/** Lists the sample files of all runtimes, relative to this folder. */
export function samplePaths(): string[] {
  return Object.entries(RUNTIMES).flatMap(([name, { sample }]) => sample.map((path) => samplePathOf(name, path)));
}

const SAMPLE_DIRECTORY = "/srv/app/releases/sample/";

/** Whether changing these files restarts the application: the server runs the sample, they belong to it, and the runtime cannot reload. */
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
