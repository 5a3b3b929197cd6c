import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const sectionsOf = (page: string): string[] => read(page).match(/(?<=^#+ ).+/gm) ?? [];
const anchorOf = (section: string): string =>
  section
    .toLowerCase()
    .replace(/[^\w -]/g, "")
    .replaceAll(" ", "-");

function findDocReferences(pattern: RegExp, ...files: string[]) {
  const paths = execFileSync("git", ["ls-files", ...files], { cwd: ROOT, encoding: "utf8" })
    .trim()
    .split("\n");
  const all = paths.flatMap((path) =>
    [...read(path).matchAll(pattern)].map(([, page = "", part]) => ({ path, page, part })),
  );
  assert.ok(all.length > 0, `${String(pattern)} matches nothing`);
  return all;
}

test("every documentation section that a message cites exists", () => {
  const named = findDocReferences(
    /(docs\/[\w-]+\.md)(?: of ha-cluster)?[,:] \\?"([^"\\]+)/g,
    "*.ts",
    "*.sh",
    "*.yaml",
    "*.md",
  );
  assert.deepEqual(
    named.filter(({ page, part }) => !sectionsOf(page).includes(part!)),
    [],
  );
});

test("every relative Markdown link points to an existing file and section", () => {
  const broken = findDocReferences(/\]\(([\w./-]*)(?:#([\w-]+))?\)/g, "*.md").filter(({ path, page, part }) => {
    const target = page === "" ? path : join(dirname(path), page);
    return !existsSync(join(ROOT, target)) || (part !== undefined && !sectionsOf(target).map(anchorOf).includes(part));
  });
  assert.deepEqual(broken, []);
});
