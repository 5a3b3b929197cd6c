import assert from "node:assert/strict";

/** Compares two lists in any order. An item that occurs twice in one list must do so in the other. */
export function assertSameItems(actual: Iterable<string>, expected: Iterable<string>, subject: string): void {
  const missing = [...expected];
  const unexpected = [...actual].filter((item) => {
    const index = missing.indexOf(item);
    if (index >= 0) missing.splice(index, 1);
    return index < 0;
  });
  assert.ok(
    missing.length + unexpected.length === 0,
    `${subject}: ${JSON.stringify({ missing, unexpected }, null, 2)}`,
  );
}
