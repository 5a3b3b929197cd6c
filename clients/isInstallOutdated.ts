import { readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Whether the project's package-lock.json names another build of ha-cluster than the installed one, as after a
 * `git pull` without `npm ci`. Builds from different commits can have the same version.
 */
export function isInstallOutdated(folder: string): boolean {
  const [wanted, installed] = ["package-lock.json", "node_modules/.package-lock.json"].map((name) =>
    readBuildId(join(folder, name)),
  );
  return wanted !== undefined && installed !== undefined && wanted !== installed;
}

/** Returns ha-cluster's commit or checksum. Undefined if the project doesn't install it with npm. */
function readBuildId(lockFile: string): string | undefined {
  try {
    const { packages } = JSON.parse(readFileSync(lockFile, "utf8")) as {
      packages: Partial<Record<string, { resolved?: string; integrity?: string }>>;
    };
    const entry = packages["node_modules/ha-cluster"];
    return entry?.resolved?.split("#")[1] ?? entry?.integrity;
  } catch {
    return undefined;
  }
}
