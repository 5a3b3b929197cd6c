import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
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

/** Stack files of past releases stay as they were, and any edit to the lab's package list rebuilds its images. */
const FROZEN = [":!test/unit/compatibility/released", ":!dev/lab/image/packages.txt"];
const TEXT_FILES = ["*.ts", "*.js", "*.mjs", "*.sh", "*.pl", "*.py", "*.yaml", "*.txt", "*.md", "*.patch"];

/** Finds the matches of `pattern`, which has the groups `page` and, optionally, `part`. */
function findReferences(pattern: RegExp, files: string[]): { path: string; page: string; part: string | undefined }[] {
  const paths = execFileSync("git", ["ls-files", ...files, ...FROZEN], { cwd: ROOT, encoding: "utf8" })
    .trim()
    .split("\n");
  const all = paths.flatMap((path) =>
    [...read(path).matchAll(pattern)].map(({ groups }) => ({ path, page: groups!["page"]!, part: groups!["part"] })),
  );
  assert.ok(all.length > 0, `${String(pattern)} matches nothing`);
  return all;
}

const isBroken = (page: string, anchor: string | undefined): boolean =>
  !existsSync(join(ROOT, page)) || (anchor !== undefined && !sectionsOf(page).map(anchorOf).includes(anchor));

test("every page and section that a message, template or comment cites exists", () => {
  // A computed name, which this test could not check, counts as missing.
  const page = String.raw`(?<page>docs/(?:[\w/-]+|\$[{(].+?[})])\.md|\b[A-Z]{9,}\.md)`;
  const cited = [
    String.raw`${page}(?:#(?<part>[\w-]+))?`,
    String.raw`${page}(?: of ha-cluster)?[,:] \\?"(?<part>[^"\\]+)`,
    String.raw`"(?<part>[^"\\\n]+)\\?" in ${page}`,
  ].flatMap((pattern) => findReferences(new RegExp(pattern, "g"), TEXT_FILES));
  assert.deepEqual(
    cited.filter(({ page, part }) => isBroken(page, part && anchorOf(part))),
    [],
  );
});

// This covers the links in the schema's descriptions too, which docs/configuration.md is generated from.
test("every relative Markdown link points to an existing file and section", () => {
  const links = findReferences(/\]\((?<page>[\w./-]*)(?:#(?<part>[\w-]+))?\)/g, ["*.md"]);
  assert.deepEqual(
    links.filter(({ path, page, part }) => isBroken(page === "" ? path : join(dirname(path), page), part)),
    [],
  );
});

test("the README lists every page of the manual", () => {
  const pages = readdirSync(join(ROOT, "docs")).filter((name) => name.endsWith(".md"));
  assert.deepEqual(
    pages.filter((name) => !read("README.md").includes(`(docs/${name})`)),
    [],
  );
});
