/** A reporter of node:test that writes what test/parts.ts counts, as JSON. Node.js 20 has no event with the sums. */
export default async function* counts(events) {
  const found = { passed: 0, failed: 0, skipped: 0 };
  for await (const { type, data } of events) {
    const outcome = { "test:pass": "passed", "test:fail": "failed" }[type];
    if (outcome === undefined || data.details.type === "suite") continue;
    found[data.skip === undefined && data.todo === undefined ? outcome : "skipped"]++;
  }
  yield JSON.stringify(found);
}
