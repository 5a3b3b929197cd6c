/** A node:test reporter that writes test counts and durations as JSON for parts.ts. */
export default async function* reportTestCounts(events) {
  const found = { passed: 0, failed: 0, skipped: 0, secondsByFile: {} };
  for await (const { type, data } of events) {
    const outcome = { "test:pass": "passed", "test:fail": "failed" }[type];
    if (outcome === undefined) continue;
    // runTogether.ts names a suite after each file.
    if (data.name.endsWith(".test.ts")) found.secondsByFile[data.name] = data.details.duration_ms / 1000;
    if (data.details.type === "suite") continue;
    found[data.skip === undefined && data.todo === undefined ? outcome : "skipped"]++;
  }
  yield JSON.stringify(found);
}
