import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const ROOT = join(import.meta.dirname, "../../..");

test("every repository file that a comment or document mentions exists", () => {
  const listed = execFileSync("git", ["ls-files"], { cwd: ROOT, encoding: "utf8" })
    .split("\n")
    .filter((path) => path && existsSync(join(ROOT, path)));
  const folders = new Set(listed.filter((path) => path.includes("/")).map((path) => path.split("/")[0]!));
  const mention = new RegExp(`(?<![\\w./-])(?:${[...folders].join("|")})/[\\w./-]+\\.(?:ts|sh|py|pl|md)\\b`, "g");
  const texts = listed.filter((path) => /\.(ts|sh|py|mjs|md)$/.test(path));
  const mentions = texts.flatMap((path) =>
    [...readFileSync(join(ROOT, path), "utf8").matchAll(mention)].map(([name]) => ({ path, name })),
  );
  assert.ok(mentions.length > 100);
  const there = (name: string): boolean => listed.some((path) => path === name || path.endsWith(`/${name}`));
  // Uppercase words in a path, such as NAME, are placeholders.
  assert.deepEqual(
    mentions.filter(({ name }) => !/[A-Z]{4}/.test(name) && !there(name)),
    [],
  );
});
