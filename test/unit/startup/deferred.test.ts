import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../../operate/exec";
import { ROOT } from "../../../operate/lab/places";

const PROGRAM = `
const pulumi = require("@pulumi/pulumi");
const loaded = () => ["typescript", "@npmcli/arborist"].filter((name) => require.resolve(name) in require.cache);
const before = loaded();
pulumi.runtime.computeCodePaths({ extraIncludePaths: ["main.js"] }).catch(() => undefined);
pulumi.runtime.serializeFunction(() => "its text").then(({ text }) => {
  console.log(JSON.stringify({ before, after: loaded(), text }));
  process.exit();
});
`;

test("what Pulumi needs for serializing functions is loaded when one is, and not before", async () => {
  const printed = await run(process.execPath, ["--require", "./startup/deferred", "--eval", PROGRAM], { cwd: ROOT });
  const { before, after, text } = JSON.parse(printed) as { before: string[]; after: string[]; text: string };
  assert.deepEqual({ before, after }, { before: [], after: ["typescript", "@npmcli/arborist"] });
  assert.match(text, /"its text"/);
});
