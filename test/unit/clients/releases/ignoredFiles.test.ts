import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { parse } from "yaml";
import { checkIgnoredFiles } from "../../../../clients/releases/ignoredFiles.ts";
import { listReleasePaths } from "../../../../clients/releases/releasePaths.ts";
import type { AppOptions } from "../../../../core/tiers/app/options.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

function createRepository(ignoreFiles: Record<string, string>, paths: string[]): string {
  const root = mkdtempSync(join(folder.path, "repository-"));
  for (const [path, text] of [...Object.entries(ignoreFiles), ...paths.map((each) => [each, ""] as const)]) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  execFileSync("git", ["init", "-q", root]);
  return root;
}

const check = (release: string, group: AppOptions = {}) =>
  checkIgnoredFiles(release, listReleasePaths(release, { runtime: "php", ...group }), group);

/** Returns the suggested keys, after checking that they end the refusal. */
async function suggest(release: string, group: AppOptions = {}): Promise<AppOptions | undefined> {
  const problem = await check(release, group);
  if (!problem) return undefined;
  const keys = parse(problem.hint.slice(problem.hint.indexOf("\n"))) as AppOptions;
  assert.equal(await check(release, { ...group, ...keys }), undefined);
  return keys;
}

test("the lines cover the rules above and inside the release, and keep the group's own patterns", async () => {
  const root = createRepository({ ".gitignore": "*.sql\nvendor", "shop/public/.gitignore": "/build" }, [
    "other.sql",
    ...["index.php", "schema.sql", "größe [1].sql", "vendor/a/b.php", "public/build/a.js"].map(
      (each) => `shop/${each}`,
    ),
  ]);
  execFileSync("git", ["-C", root, "add", "--force", "shop/schema.sql"]);
  symlinkSync(join(root, "shop"), join(folder.path, "link"));
  assert.deepEqual(await suggest(join(folder.path, "link"), { exclude: ["/tests"] }), {
    exclude: ["/tests", "/größe \\[1\\].sql"],
    include: ["/public/build/", "/vendor/"],
  });
  assert.ok((await suggest(join(root, "shop"), { dependencies: "composer.json" }))!.exclude!.includes("/vendor/"));
});

test("many similar files get one pattern, unless it would also match a tracked file", async () => {
  const paths = ["a", "b", "c"].flatMap((each) => [
    `${each}/m.py`,
    `${each}/__pycache__/m.pyc`,
    `log/${each}.log`,
    `${each}.sql`,
  ]);
  const root = createRepository({ ".gitignore": "*.pyc\n*.log\n?.sql" }, [...paths, "log/.keep", "schema.sql"]);
  assert.deepEqual(await suggest(root), { exclude: ["**/__pycache__/", "/a.sql", "/b.sql", "/c.sql", "/log/*.log"] });
});

test("a release folder that is itself ignored is accepted, but not a file in it that has its own rule", async () => {
  const site = ["out/site/index.html", "out/site/assets/app.js", "out/site/.well-known/security.txt"];
  for (const rule of ["out", "/out/site/", "out/*", "out/site/*", "out/**"])
    assert.equal(await suggest(join(createRepository({ ".gitignore": rule }, site), "out/site")), undefined, rule);
  const root = createRepository({ ".gitignore": "out\n*.sql" }, [...site, "out/site/dump.sql"]);
  assert.deepEqual(await suggest(join(root, "out/site")), { exclude: ["/dump.sql"] });
});

test("a repository inside the release has its own rules", async () => {
  const root = createRepository({ "theme/.gitignore": "*.db" }, ["index.php", "theme/a.php", "theme/test.db"]);
  execFileSync("git", ["init", "-q", join(root, "theme")]);
  assert.deepEqual(await suggest(root), { exclude: ["/theme/test.db"] });
});

test("a repository that git cannot read is reported", async () => {
  const root = createRepository({ ".gitignore": "" }, ["index.php"]);
  writeFileSync(join(root, ".git", "index"), "damaged");
  assert.match((await check(root))!.hint, /^make git work in .*index/s);
});
