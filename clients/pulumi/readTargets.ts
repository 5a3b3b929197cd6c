import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import type { PulumiTargets } from "../../core/base/urnPatterns.ts";

/**
 * Returns the resources that are named on the command line of the Pulumi process that runs this program. Pulumi offers
 * no other way to tell a partial update from a whole one, or a replacement that the operator asked for from one that
 * the provider forces. Returns none if that process cannot be inspected.
 */
export function readTargets(): PulumiTargets {
  const args = readPulumiArguments();
  const listValues = (...options: string[]): string[] =>
    args.flatMap((argument, index) => {
      const [option, value = args[index + 1]] = argument.split(/=(.*)/s);
      return options.includes(option!) ? (value ?? []) : [];
    });
  return {
    replaced: listValues("--replace", "--target-replace"),
    included: listValues("--target", "-t"),
    excluded: listValues("--exclude"),
    withDependents: args.some((argument) => /^--(target|exclude)-dependents(=true)?$/.test(argument)),
  };
}

function readPulumiArguments(): string[] {
  try {
    for (let pid = process.ppid; pid > 0;) {
      const { parent, args } = inspectProcess(pid);
      if (basename(args[0] ?? "") === "pulumi") return args;
      pid = parent;
    }
  } catch {
    // Without targets, every unplanned replacement is refused.
  }
  return [];
}

function inspectProcess(pid: number): { parent: number; args: string[] } {
  if (process.platform === "linux") {
    const [status, commandLine] = ["status", "cmdline"].map((file) => readFileSync(`/proc/${pid}/${file}`, "utf8"));
    return { parent: Number(/^PPid:\s*(\d+)/m.exec(status!)?.[1]), args: commandLine!.split("\0").slice(0, -1) };
  }
  const line = execFileSync("ps", ["-ww", "-o", "ppid=", "-o", "args=", "-p", String(pid)], { encoding: "utf8" });
  const [parent, ...args] = line.trim().split(/\s+/);
  return { parent: Number(parent), args };
}
