import { readFileSync } from "node:fs";
import { cpus, loadavg, totalmem } from "node:os";
import { ROOT } from "../harness/lab/paths.ts";
import { execOrThrow } from "../../clients/process/exec.ts";

/** Describes the hardware, system load and software versions that affect the results. */
export async function describeBenchmarkEnvironment(): Promise<Record<string, string>> {
  const sdk = JSON.parse(readFileSync(new URL(import.meta.resolve("@pulumi/pulumi/package.json")), "utf8")) as {
    version: string;
  };
  return {
    date: new Date().toISOString().slice(0, 10),
    commit: (await execOrThrow("git", ["-C", ROOT, "rev-parse", "--short", "HEAD"])).trim(),
    machine: `${cpus().length} cores (${cpus()[0]!.model.trim()}), ${Math.round(totalmem() / 2 ** 30)} GiB`,
    "load when it began": loadavg()[0]!.toFixed(1),
    node: process.version,
    "@pulumi/pulumi": sdk.version,
  };
}
