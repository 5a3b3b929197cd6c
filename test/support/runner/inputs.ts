import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { SuitePart } from "./parts.ts";

const isTestCode = (path: string): boolean => /^(test|dev\/bench)\/.*\.ts$/.test(path);

/** Most parts read no document, and little of the test code. */
const isReadOnDemand = (path: string): boolean => isTestCode(path) || path.endsWith(".md");

/** Identifies the files of a git checkout that a part's result depends on, including uncommitted ones. */
export class PartInputs {
  private readonly root: string;
  private readonly hashes = new Map<string, string>();

  constructor(root: string) {
    this.root = root;
  }

  /** Changes whenever the part's command or one of its inputs does. */
  computeDigest({ command, env, testFiles }: Partial<SuitePart>): string {
    const all = this.listFiles();
    const named = testFiles && this.findNamedFiles(testFiles, all);
    const inputs = all.filter((path) => !named || !isReadOnDemand(path) || named.has(path));
    const hashes = inputs.map((path) => [path, this.hashFile(path)]);
    return createHash("sha256")
      .update(JSON.stringify([command, env, hashes]))
      .digest("hex");
  }

  private listFiles(): string[] {
    // Pulumi briefly puts a stack file into the checkout when a test creates a stack.
    const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--exclude=/Pulumi.*.yaml"];
    return execFileSync("git", args, { cwd: this.root, encoding: "utf8" })
      .split("\0")
      .filter((path) => statSync(join(this.root, path), { throwIfNoEntry: false })?.isFile())
      .sort();
  }

  /** Follows every quoted file name, which covers imports, the programs that a test starts and the documents it reads. */
  private findNamedFiles(testFiles: readonly string[], all: readonly string[]): Set<string> {
    const found = new Set(testFiles);
    for (const file of found) {
      if (!isTestCode(file) || !all.includes(file)) continue;
      for (const [, name] of readFileSync(join(this.root, file), "utf8").matchAll(/"([\w./-]+\.(?:ts|md))"/g)) {
        // In a program that a test passes to `node -e`, the name is relative to the checkout.
        if (name!.startsWith(".")) found.add(join(dirname(file), name!)).add(join(name!));
        else for (const path of all) if (`/${path}`.endsWith(`/${name!}`)) found.add(path);
      }
    }
    return found;
  }

  private hashFile(path: string): string {
    const { mode, size, ctimeNs } = statSync(join(this.root, path), { bigint: true });
    return this.hashes.getOrInsertComputed(`${path} ${size} ${ctimeNs}`, () =>
      createHash("sha256")
        .update(`${mode} `)
        .update(readFileSync(join(this.root, path)))
        .digest("hex"),
    );
  }
}
