import assert from "node:assert/strict";
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test, type TestContext } from "node:test";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";
import { longSuite, selectableSuite } from "../../../suites.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import type { SuitePart } from "../../../support/runner/parts.ts";
import { SavedResults } from "../../../support/runner/results.ts";
import { listParts, runSuite } from "../../../support/runner/runSuite.ts";
import { formatSummary } from "../../../support/runner/summary.ts";

function setUp(t: TestContext) {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const log = join(folder.path, "events");
  const saved = new SavedResults(folder.path);
  const part = (name: string, code: number, more: Partial<SuitePart> = {}): SuitePart => ({
    name,
    command: ["sh", "-c", `printf '${name} ' >>'${log}'; exit ${code}`],
    count: "exit",
    ...more,
  });
  const run = async (parts: SuitePart[], isResumed = false, background: SuitePart[] = []) => {
    writeFileSync(log, "");
    const emptyLabProject = () => Promise.resolve().then(() => appendFileSync(log, "empty "));
    const suite = [[{ parts: background, isBackground: true }], [{ parts }]];
    const results = await runSuite(suite, { saved, isResumed, emptyLabProject, print: () => undefined });
    return [readFileSync(log, "utf8").trim(), results.map(({ counts }) => counts.failed)];
  };
  return { part, run, log };
}

test("a resumed run repeats only the parts that failed or never ran, and reports all", async (t) => {
  const { part, run } = setUp(t);
  assert.deepEqual(await run([part("a", 0), part("b", 1)]), ["a b", [0, 1]]);
  const fixed = [part("a", 0), part("b", 0), part("c", 0)];
  assert.deepEqual(await run(fixed, true), ["b c", [0, 0, 0]]);
  assert.deepEqual(await run(fixed), ["a b c", [0, 0, 0]]);
});

test("a part inherits a cluster only from a part of its area that passed", async (t) => {
  const { part, run } = setUp(t);
  const [one, two] = [{ cluster: "one" }, { cluster: "two" }];
  const [events] = await run([part("a", 0, one), part("b", 1, one), part("c", 0, one), part("d", 0, two)]);
  assert.equal(events, "empty a b empty c empty d");
});

test("an earlier run's cluster is removed before the first part, unless a part needs it", async (t) => {
  const { part, run } = setUp(t);
  const onCluster = { cluster: "one" };
  assert.equal((await run([part("a", 0), part("b", 0, onCluster)]))[0], "empty a b");
  assert.equal((await run([part("a", 0), part("b", 0, { ...onCluster, needs: "build" })]))[0], "a b");
});

test("a part fails without running if the part that it needs has failed", async (t) => {
  const { part, run } = setUp(t);
  assert.deepEqual(await run([part("a", 1), part("b", 0, { needs: "a" })]), ["a", [1, 1]]);
});

test("a background part runs beside later stages, and its result counts", async (t) => {
  const { part, run, log } = setUp(t);
  const script = `until grep -q later '${log}'; do sleep 0.05; done; sleep 0.1; printf background >>'${log}'; exit 1`;
  const background = part("background", 1, { command: ["timeout", "20", "sh", "-c", script] });
  assert.deepEqual(await run([part("later", 0)], false, [background]), ["later background", [1, 0]]);
});

test("the summary ranks the files of a shared process among the other parts", () => {
  const passed = { counts: { passed: 1, failed: 0, skipped: 0 }, failures: "", finishedAt: "" };
  const results = [
    { ...passed, name: "unit", seconds: 9, secondsByFile: { quick: 1, slow: 8 } },
    { ...passed, name: "lint", seconds: 5 },
  ];
  assert.match(formatSummary(results, 14), /:\n +8\.0 s +slow\n +5\.0 s +lint\n +1\.0 s +quick\n\ntests: 2 passed/);
});

test("every test file belongs to a suite, and the suites name no missing file", () => {
  const isTest = (path: string) => path.endsWith(".test.ts");
  const named = listParts([...selectableSuite(), ...longSuite()])
    .flatMap(({ command, env }) => env?.HA_CLUSTER_TEST_FILES?.split("\n") ?? command)
    .filter(isTest);
  const files = readdirSync(join(ROOT, "test"), { recursive: true, encoding: "utf8" }).filter(isTest);
  assert.deepEqual(
    [...new Set(named.map((path) => resolve(ROOT, path)))].sort(),
    files.map((path) => join(ROOT, "test", path)).sort(),
  );
});
