import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Command } from "commander";
import { addStackOptions } from "../../../../commands/shared/options.ts";

test("a relative --config-file names a file in the current folder", () => {
  const command = addStackOptions(new Command()).parse(["--config-file", "drafts/acme.yaml"], { from: "user" });
  assert.equal(command.opts().configFile, join(process.cwd(), "drafts/acme.yaml"));
});
