import { type ConfigFile, file } from "../../base/file";
import { RUNTIMES, runtimeOf } from "./runtimes";

/** The texts of the applications that answer until a release of the customer's is deployed, by {@link samplePaths}. */
export type Samples = Readonly<Record<string, string>>;

/** Of all runtimes, in their folder. */
export function samplePaths(): string[] {
  return Object.entries(RUNTIMES).flatMap(([name, { sample }]) => sample.map((path) => pathOf(name, path)));
}

const SAMPLE = "/srv/app/releases/sample/";

/** Whether a server that has no release restarts for these files: they are of its sample, and its runtime can't reload. */
export function restartsForSample(server: { runtime: string; release?: unknown }, files: readonly string[]): boolean {
  const reloads = runtimeOf(server).service.start().includes("ExecReload=");
  return server.release === undefined && !reloads && files.some((path) => path.startsWith(SAMPLE));
}

export function sampleFiles(runtime: string, samples: Samples): ConfigFile[] {
  return runtimeOf({ runtime }).sample.map((path) => file(SAMPLE + path, samples[pathOf(runtime, path)]!));
}

function pathOf(runtime: string, path: string): string {
  return `${runtime}/sample/${path}`;
}
