import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const ROOT = join(import.meta.dirname, "../../../..");
const CALLERS = ["commands", "program", "components", "clients", "core/diff"];

/** What only core/state/ may do, each with a line that does it. */
const RULES: [what: string, pattern: RegExp, example: string][] = [
  [
    "read a command's inputs",
    /inputs[!?]?(\.|\.?\[")(create|update|stdin|triggers|connection)\b/,
    'each.inputs?.["create"]',
  ],
  ["read a command's inputs", /\b(readInput|parseCommandText)\(/, 'readInput(each, "create")'],
  ["write a command's comment", / # (after:|as |\$\{)/, "`${script} # as ${user}`"],
  ["take a bundle apart", /\b(fileInBundle|parseBundle|expandBundle)\(/, "fileInBundle(bundle, path)"],
  [
    "search a bundle",
    /\bbundle(s\[.*?\])?[!?]?\.(includes|match|split)|\.(exec|test)\([^)]*\bbundles?\b/,
    "/A=(.*)/.exec(config.bundle)",
  ],
  ["read a deployed file", /\b(machine|server)\w*(\[\w+\])?[!?]?\.files\.find\(/, "machine.files.find(isConfig)"],
];

test("only core/state/ looks into the text of a command or of a deployed file", () => {
  const paths = execFileSync("git", ["ls-files", ...CALLERS.map((folder) => `${folder}/*.ts`)], {
    cwd: ROOT,
    encoding: "utf8",
  })
    .split("\n")
    .filter((path) => path && existsSync(join(ROOT, path)));
  assert.ok(paths.length > 100);
  for (const [, pattern, example] of RULES) assert.match(example, pattern);
  const violations = paths.flatMap((path) => {
    const text = readFileSync(join(ROOT, path), "utf8");
    return RULES.filter(([, pattern]) => pattern.test(text)).map(([what]) => `${path} must not ${what}`);
  });
  assert.deepEqual(violations, [], `${violations.join("\n")}\nAdd the fact to the model in core/state/ instead.`);
});
