import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { ROOT } from "../../../operate/lab/places";
import { temporaryFolder } from "../../support/folder";

/** What is compiled has its errors in other places. */
const PROGRAM = `interface Gone {
  one: string;
}
function broken(gone: Gone): Error { return new Error(gone.one); }
console.log(JSON.stringify([broken({ one: "says it" }).stack, broken({ one: "" }).stack]));
`;

describe("stack traces of the program that pulumi runs", () => {
  const folder = temporaryFolder();
  after(() => folder.remove());
  const program = join(folder.path, "program.ts");
  writeFileSync(program, PROGRAM);
  const stacks = (more = {}): [said: string, silent: string] => {
    const script = `require("tsx/cjs"); require("./startup/traces"); require(${JSON.stringify(program)})`;
    const env = { ...process.env, ...more };
    return JSON.parse(execFileSync(process.execPath, ["-e", script], { cwd: ROOT, env, encoding: "utf8" })) as never;
  };

  test("an error that says something has the places in the sources, one that is never read has none", () => {
    const [said, silent] = stacks();
    assert.match(said, /^Error: says it\n {4}at broken \(.*\/program\.ts:4:\d+\)\n {4}at .*\/program\.ts:5:\d+/);
    assert.equal(silent, "Error");
  });

  test("who looks for promises that were left gets all of them", () => {
    assert.match(stacks({ PULUMI_DEBUG_PROMISE_LEAKS: "1" })[1], /^Error\n {4}at broken \(.*\/program\.ts:4:/);
  });
});
