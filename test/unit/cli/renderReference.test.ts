import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { createProgram, SUBCOMMANDS } from "../../../cli/program";
import { renderReference } from "../../../cli/renderReference";
import { execOrThrow } from "../../../clients/exec";
import { PACKAGE_ROOT } from "../../../clients/project";

const NAMES = Object.keys(SUBCOMMANDS);

test("docs/cli.md matches the command definitions", () => {
  const path = join(PACKAGE_ROOT, "docs", "cli.md");
  if (process.env.UPDATE_GOLDEN) writeFileSync(path, renderReference());
  assert.equal(readFileSync(path, "utf8"), renderReference());
});

test("every file in cli/commands is a subcommand, and has an npm script", () => {
  const files = readdirSync(join(PACKAGE_ROOT, "cli", "commands")).map((file) => basename(file, ".ts"));
  assert.deepEqual(files.sort(), NAMES.toSorted());
  const { scripts } = JSON.parse(readFileSync(join(PACKAGE_ROOT, "package.json"), "utf8")) as {
    scripts: Record<string, string>;
  };
  for (const name of NAMES.filter((name) => name !== "init" && name !== "demo"))
    assert.equal(scripts[name], `node cli/bin.js ${name}`);
});

for (const [name, formerFlag, flag, args] of [
  ["plan", "--alone", "--file-only", []],
  ["replace", "--unheard", "--skip-decommission", ["lb-dc1"]],
  ["restore", "--beside", "--as-copy", []],
  ["restore", "--untried", "--skip-test-restore", []],
] as const) {
  test(`${name} ${formerFlag} is a hidden alias of ${flag}`, () => {
    const command = createProgram([name]).commands.find((command) => command.name() === name)!;
    command.action(() => undefined).parse([formerFlag, ...args], { from: "user" });
    const option = command.options.find(({ long }) => long === flag)!;
    assert.equal(command.getOptionValue(option.attributeName()), true);
    assert.ok(!command.helpInformation().includes(formerFlag));
  });
}

test("the top-level help loads no subcommand", async () => {
  const script = `process.argv = ["node", "ha-cluster", "--help"];
process.on("exit", () => console.log(Object.keys(require.cache).join("\\n")));
require("./cli/bin.js");`;
  const output = await execOrThrow(process.execPath, ["-e", script], { cwd: PACKAGE_ROOT });
  assert.match(output, /Usage: ha-cluster[^]*cli\/program\.ts/);
  assert.doesNotMatch(output, /cli\/commands\/|@pulumi|node_modules\/zod/);
});
