import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import { renderReference } from "../../../dev/renderReference.ts";

for (const page of ["cli.md", "configuration.md"])
  test(`docs/${page} matches the definitions`, () => {
    const path = join(PACKAGE_ROOT, "docs", page);
    const expected = renderReference(readFileSync(path, "utf8"));
    if (process.env.UPDATE_GOLDEN) writeFileSync(path, expected);
    assert.match(expected, /<!-- end -->/);
    assert.equal(readFileSync(path, "utf8"), expected);
  });

test("the top-level help loads no subcommand", async () => {
  const script = `process.argv = ["node", "ha-cluster", "--help"];
require("node:module").registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) });
import("./commands/bin.js");`;
  const output = await execOrThrow(process.execPath, ["-e", script], { cwd: PACKAGE_ROOT });
  assert.match(output, /commands\/program\.ts[^]*Usage: ha-cluster/);
  assert.doesNotMatch(output, /\/command\.ts|@pulumi|node_modules\/zod/);
});
