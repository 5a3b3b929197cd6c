import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { PartOutcome } from "./parts.ts";

export interface PartResult extends PartOutcome {
  name: string;
  seconds: number;
  finishedAt: string;
}

export function hasPassed({ counts }: PartOutcome): boolean {
  return counts.failed === 0 && counts.skipped === 0;
}

/** The latest result and output of each part, which outlive an interrupted run. */
export class SavedResults {
  private readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  read(name: string): PartResult | undefined {
    const path = this.path(name, "json");
    return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as PartResult) : undefined;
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
