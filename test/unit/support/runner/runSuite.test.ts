import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, readdirSync, readFileSync, writeFileSync, mkdirSync } from "node:fs";
import { join, resolve, dirname } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";
import { longSuite, selectableSuite, releaseSuite } from "../../../suites.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { PartInputs } from "../../../support/runner/inputs.ts";
import type { SuitePart } from "../../../support/runner/parts.ts";
import { SavedResults } from "../../../support/runner/results.ts";
import { listParts, runSuite, type Suite, type SuiteRunOptions } from "../../../support/runner/runSuite.ts";
import { formatSummary } from "../../../support/runner/summary.ts";

function setUp(t: TestContext) {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const [log, checkout] = [join(folder.path, "events"), join(folder.path, "checkout")];
  execFileSync("git", ["init", "--quiet", checkout]);
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(checkout, path)), { recursive: true });
    writeFileSync(join(checkout, path), text);
  };
  const saved = new SavedResults(folder.path, new PartInputs(checkout));
  const part = (name: string, code: number, more: Partial<SuitePart> = {}): SuitePart => ({
    name,
    command: ["sh", "-c", `printf '${name} ' >>'${log}'; exit ${code}`],
    count: "exit",
    ...more,
  });
  const runStages = async (suite: Suite, options: Partial<SuiteRunOptions> = {}) => {
    writeFileSync(log, "");
    const emptyLabProject = () => Promise.resolve().then(() => appendFileSync(log, "empty "));
    const results = await runSuite(suite, {
      saved,
      isResumed: true,
      emptyLabProject,
      hasIdleCpu: () => Promise.resolve(true),
      print: () => undefined,
      ...options,
    });
    return [readFileSync(log, "utf8").trim(), results.map(({ counts }) => counts.failed)];
  };
  const run = (parts: SuitePart[], isResumed = false, background: SuitePart[] = []) =>
    runStages([[{ parts: background, isBackground: true }], [{ parts }]], { isResumed });
  return { part, run, runStages, log, saved, write, checkout };
}

test("a resumed run repeats only the parts that failed or never ran, and reports all", async (t) => {
  const { part, run } = setUp(t);
  assert.deepEqual(await run([part("a", 0), part("b", 1)]), ["a b", [0, 1]]);
  const fixed = [part("a", 0), part("b", 0), part("c", 0)];
  assert.deepEqual(await run(fixed, true), ["b c", [0, 0, 0]]);
  assert.deepEqual(await run(fixed), ["a b c", [0, 0, 0]]);
});

test("a part starts beside another one only if the CPU has idle time", async (t) => {
  const { part, runStages, log } = setUp(t);
  const waitForOther = (seconds: number): SuitePart["command"] => {
    return ["timeout", `${seconds}`, "sh", "-c", `until grep -q c '${log}'; do sleep 0.05; done`];
  };
  for (const [isIdle, seconds] of [
    [true, 60],
    [false, 0.5],
  ] as const) {
    const parts = [part("a", 0, { command: waitForOther(seconds) }), part("c", 0)];
    const options = { isResumed: false, hasIdleCpu: () => sleep(10, isIdle) };
    const [, failures] = await runStages([[{ parts, concurrency: 2, waitsForIdleCpu: true }]], options);
    assert.equal((failures as number[]).includes(1), !isIdle);
  }
});

test("a result counts only while the source and the tests that it ran are unchanged", async (t) => {
  const { part, run, saved, write } = setUp(t);
  write("./test/a.test.ts", 'import "./shared/a.ts"; // See manual/other.md.');
  write("./test/shared/a.ts", 'spawn("child.ts"); read("manual", "runbook.md");');
  write("./test/b.test.ts", "");
  const parts = [...["a", "b"].map((name) => part(name, 0, { testFiles: [`test/${name}.test.ts`] })), part("lint", 0)];
  await run(parts);
  for (const [path, repeated] of [
    ["manual/other.md", "lint"],
    ["./test/unused.ts", "lint"],
    ["./test/b.test.ts", "b lint"],
    ["./test/fixtures/child.ts", "a lint"],
    ["manual/runbook.md", "a lint"],
    ["./test/shared/a.ts", "a lint"],
    ["./test/writer.py", "a b lint"],
    ["server/push.sh", "a b lint"],
  ] as const) {
    write(path, "changed");
    const outdated = parts.filter((each) => saved.readStatus(each) === "outdated").map(({ name }) => name);
    assert.deepEqual([outdated.join(" "), (await run(parts, true))[0]], [repeated, repeated], path);
  }
  assert.equal((await run(parts, true))[0], "");
});

test("a result does not count if the code changed while the part ran", async (t) => {
  const { part, run, saved, checkout } = setUp(t);
  const editing = part("a", 0, { command: ["touch", join(checkout, "source.ts")] });
  await run([editing]);
  assert.equal(saved.readStatus(editing), "outdated");
});

test("a run with a time limit stops between parts, and the next one continues on the journey's cluster", async (t) => {
  const { part, runStages } = setUp(t);
  const step = (name: string, minutes: number) => part(name, 0, { minutes, cluster: "one", isJourneyStep: true });
  const suite = [[{ parts: [step("a", 1), step("b", 50), step("c", 50), step("d", 1)] }], [{ parts: [part("e", 0)] }]];
  for (const events of ["a", "b", "c d empty e"]) assert.equal((await runStages(suite, { maxMinutes: 45 }))[0], events);
});

test("parts that run side by side start with the slowest that fits into the time limit", async (t) => {
  const { part, runStages, log } = setUp(t);
  const command: SuitePart["command"] = [
    "timeout",
    "20",
    "sh",
    "-c",
    `until grep -q quick '${log}'; do sleep 0.05; done`,
  ];
  const parts = [
    ...Object.entries({ quick: 1, long: 50, medium: 5 }).map(([name, minutes]) => part(name, 0, { minutes })),
    part("slowest", 0, { minutes: 60, command }),
  ];
  assert.deepEqual(await runStages([[{ parts, concurrency: 2 }]], { maxMinutes: 45 }), ["medium quick", [0, 0, 0]]);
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
  const passed = { counts: { passed: 1, failed: 0, skipped: 0 }, failures: "", finishedAt: "", digest: "" };
  const results = [
    { ...passed, name: "unit", seconds: 9, secondsByFile: { quick: 1, slow: 8 } },
    { ...passed, name: "lint", seconds: 5 },
  ];
  assert.match(formatSummary(results, 14), /:\n +8\.0 s +slow\n +5\.0 s +lint\n +1\.0 s +quick\n\ntests: 2 passed/);
});

test("every test file belongs to a suite, and the suites name no missing file", () => {
  const isTest = (path: string) => path.endsWith(".test.ts");
  const named = listParts([...selectableSuite(), ...releaseSuite(1), ...longSuite(1)])
    .flatMap(({ command, env }) => env?.HA_CLUSTER_TEST_FILES?.split("\n") ?? command)
    .filter(isTest);
  const files = readdirSync(join(ROOT, "test"), { recursive: true, encoding: "utf8" }).filter(isTest);
  assert.deepEqual(
    [...new Set(named.map((path) => resolve(ROOT, path)))].sort(),
    files.map((path) => join(ROOT, "test", path)).sort(),
  );
});

test("a program that a test passes to Node.js names its inputs relative to the checkout", (t) => {
  const { write, checkout } = setUp(t);
  write("test/machines/NAME.test.ts", 'exec(`require("./test/support/NAME.ts")`)');
  const computeDigest = (helper: string): string => {
    write("test/support/NAME.ts", helper);
    return new PartInputs(checkout).computeDigest({ testFiles: ["test/machines/NAME.test.ts"] });
  };
  assert.notEqual(computeDigest("1"), computeDigest("2"));
});
