import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { preProcessFile } from "typescript";

const ROOT = join(import.meta.dirname, "../../..");

/** Maps each file to the files that it imports. */
type Imports = ReadonlyMap<string, readonly string[]>;

function findImportCycle(imports: Imports): string[] {
  const done = new Set<string>();
  const from = (file: string, way: readonly string[]): string[] => {
    if (way.includes(file)) return [...way.slice(way.indexOf(file)), file];
    if (done.has(file)) return [];
    done.add(file);
    return first(imports.get(file) ?? [], [...way, file]);
  };
  const first = (files: readonly string[], way: readonly string[]): string[] =>
    files.map((file) => from(file, way)).find((circle) => circle.length > 0) ?? [];
  return first([...imports.keys()], []);
}

function importsOf(file: string): string[] {
  return preProcessFile(readFileSync(join(ROOT, file), "utf8"))
    .importedFiles.map(({ fileName }) => join(dirname(file), fileName))
    .filter((path) => path.endsWith(".ts"));
}

test("the program has no import cycles, including type-only imports", () => {
  const files = execFileSync("git", ["ls-files", "-co", "--exclude-standard", "*.ts", ":!test"], { cwd: ROOT })
    .toString()
    .split("\n")
    .filter((file) => file && existsSync(join(ROOT, file)));
  const imports = new Map(files.map((file) => [file, importsOf(file)]));
  assert.deepEqual(findImportCycle(imports), []);
  assert.ok(
    findImportCycle(imports.set("core/config/ip.ts", ["index.ts"])).includes("core/config/ip.ts"),
    "a deliberately added cycle must be detected",
  );
});
