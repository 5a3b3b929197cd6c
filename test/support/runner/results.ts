import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { PartInputs } from "./inputs.ts";
import type { PartOutcome, SuitePart } from "./parts.ts";

export interface PartResult extends PartOutcome {
  name: string;
  seconds: number;
  finishedAt: string;
  /** The digest of the part's inputs when it started. */
  digest: string;
}

/** Every status but `passed` means that the part is outstanding. */
export type PartStatus = "passed" | "failed" | "outdated" | "not run";

export function hasPassed({ counts }: PartOutcome): boolean {
  return counts.failed === 0 && counts.skipped === 0;
}

/** The latest result and output of each part, which outlive an interrupted run. */
export class SavedResults {
  private readonly folder: string;
  readonly inputs: PartInputs;

  constructor(folder: string, inputs: PartInputs) {
    this.folder = folder;
    this.inputs = inputs;
  }

  read(name: string): PartResult | undefined {
    const path = this.path(name, "json");
    return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as PartResult) : undefined;
  }

  readStatus(part: SuitePart): PartStatus {
    const result = this.read(part.name);
    if (!result) return "not run";
    if (!hasPassed(result)) return "failed";
    return result.digest === this.inputs.computeDigest(part) ? "passed" : "outdated";
  }

  /** A part that has passed on this machine probably takes as long again, even if the code has changed. */
  estimateMinutes({ name, minutes = 0 }: SuitePart): number {
    const result = this.read(name);
    return result && hasPassed(result) ? result.seconds / 60 : minutes;
  }

  write(result: PartResult, output: string): void {
    mkdirSync(this.folder, { recursive: true });
    writeFileSync(this.path(result.name, "log"), output);
    writeFileSync(this.path(result.name, "new"), JSON.stringify(result));
    renameSync(this.path(result.name, "new"), this.path(result.name, "json"));
  }

  remove(name: string): void {
    rmSync(this.path(name, "json"), { force: true });
  }

  private path(name: string, extension: string): string {
    return join(this.folder, `${name.replaceAll(/\W+/g, "-")}.${extension}`);
  }
}
