import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { SUBCOMMANDS } from "../../../commands/program.ts";
import { renderReference } from "../../../dev/renderReference.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";

const NAMES = Object.keys(SUBCOMMANDS);

test("docs/cli.md matches the command definitions", () => {
  const path = join(PACKAGE_ROOT, "docs", "cli.md");
  if (process.env.UPDATE_GOLDEN) writeFileSync(path, renderReference());
  assert.equal(readFileSync(path, "utf8"), renderReference());
});

test("every file in commands is a subcommand", () => {
  const files = readdirSync(join(PACKAGE_ROOT, "commands")).map((file) => basename(file, ".ts"));
  assert.deepEqual(files.sort(), NAMES.toSorted());
});

test("the top-level help loads no subcommand", async () => {
  const script = `process.argv = ["node", "ha-cluster", "--help"];
process.on("exit", () => console.log(Object.keys(require.cache).join("\\n")));
require("./commands/bin.js");`;
  const output = await execOrThrow(process.execPath, ["-e", script], { cwd: PACKAGE_ROOT });
  assert.match(output, /Usage: ha-cluster[^]*cli\/program\.ts/);
  assert.doesNotMatch(output, /cli\/commands\/|@pulumi|node_modules\/zod/);
});
