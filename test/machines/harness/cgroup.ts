import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

const ROOT = "/sys/fs/cgroup";

/**
 * Creates a machine's cgroup in every hierarchy of the host (v1), or in the unified one (v2). Otherwise all machines
 * would share the host's cgroups, and stopping a service on one machine would kill it on the others too.
 */
export function createCgroup(directory: string): string[] {
  return listCgroupFolders(directory).map((folder) => {
    mkdirSync(folder, { recursive: true });
    return join(folder, "cgroup.procs");
  });
}

/** The default CPU weights in cgroups v1 and v2. */
const DEFAULT_CPU_WEIGHTS = { "cpu.shares": 1024, "cpu.weight": 100 };

/** Gives the machine `times` the default CPU share when the host is busy. */
export function scaleCgroupCpuWeight(directory: string, times: number): void {
  for (const folder of listCgroupFolders(directory))
    for (const [name, defaultWeight] of Object.entries(DEFAULT_CPU_WEIGHTS))
      if (existsSync(join(folder, name))) writeFileSync(join(folder, name), `${defaultWeight * times}`);
}

/**
 * Limits memory under cgroups v1, where systemd in a container cannot set limits itself.
 * @param limit such as `4G`, or `-1` for no limit
 */
export function setCgroupMemoryLimit(directory: string, limit: string): void {
  for (const path of listCgroupFolders(directory).map((folder) => join(folder, "memory.limit_in_bytes")))
    if (existsSync(path)) writeFileSync(path, limit);
}

/** Returns the CPU time that all of the machine's processes have used. */
export function readCgroupCpuSeconds(directory: string): number {
  const folders = listCgroupFolders(directory);
  const v1 = folders.map((folder) => join(folder, "cpuacct.usage")).find(existsSync);
  if (v1 !== undefined) return Number(readFileSync(v1, "utf8")) / 1e9;
  return Number(/^usage_usec (\d+)/.exec(readFileSync(join(folders[0]!, "cpu.stat"), "utf8"))![1]) / 1e6;
}

/** Call this after all of the machine's processes have exited. */
export function removeCgroup(directory: string): void {
  for (const folder of listCgroupFolders(directory)) {
    if (!existsSync(folder)) continue;
    const descendants = readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map((entry) => join(entry.parentPath, entry.name));
    for (const path of [...descendants.sort().reverse(), folder]) {
      try {
        rmdirSync(path);
      } catch (error) {
        // A cgroup may stay busy briefly after its last process exits. Leaving an empty one behind is harmless.
        if (!["EBUSY", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
      }
    }
  }
}

/** @param directory the machine's directory, whose last two components identify the site and the machine */
function listCgroupFolders(directory: string): string[] {
  const name = `${basename(dirname(directory))}-${basename(directory)}`;
  const unified = existsSync(join(ROOT, "cgroup.controllers"));
  const hierarchies = unified ? [ROOT] : readdirSync(ROOT).map((entry) => join(ROOT, entry));
  return hierarchies
    .filter((hierarchy) => existsSync(join(hierarchy, "cgroup.procs")) && !hierarchy.endsWith("cpuset"))
    .map((hierarchy) => join(hierarchy, name));
}
