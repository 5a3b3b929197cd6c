import { type ConfigFile, file } from "../../base/file.ts";
import { RUNTIMES, getAppRuntime } from "./runtimes.ts";

/** The files of the sample applications, which serve until the first release is deployed. Keyed by path. */
export type SampleAppFiles = Readonly<Record<string, string>>;

/** Lists the files of every runtime's sample application, relative to core/tiers/app. */
export function listSampleAppPaths(): string[] {
  return Object.entries(RUNTIMES).flatMap(([name, { sampleAppFiles }]) =>
    sampleAppFiles.map((path) => getSampleAppPath(name, path)),
  );
}

const SAMPLE_APP_DIRECTORY = "/srv/app/releases/sample/";

/**
 * Whether changing `files` restarts the sample application. That happens if the server runs the sample application, one
 * of its files changes, and the runtime does not support reloading.
 */
export function needsSampleAppRestart(
  server: { runtime: string; release?: unknown },
  files: readonly string[],
): boolean {
  const reloads = getAppRuntime(server).systemdService.start().includes("ExecReload=");
  return server.release === undefined && !reloads && files.some((path) => path.startsWith(SAMPLE_APP_DIRECTORY));
}

export function renderSampleAppFiles(runtime: string, samples: SampleAppFiles): ConfigFile[] {
  return getAppRuntime({ runtime }).sampleAppFiles.map((path) =>
    file(SAMPLE_APP_DIRECTORY + path, samples[getSampleAppPath(runtime, path)]!),
  );
}

function getSampleAppPath(runtime: string, path: string): string {
  return `${runtime}/sample/${path}`;
}
