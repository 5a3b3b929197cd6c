import assert from "node:assert/strict";
import { test } from "node:test";
import { formatRunNote, parseRunNote } from "../../../../core/diff/author.ts";
import { fc } from "../../../support/randomCases.ts";

test("the number and the operator of a run are read back from its note", async () => {
  const authors = fc.record(
    {
      who: fc.stringMatching(/^[\w.-]+@[\w.-]+$/),
      at: fc.constant("2026-11-22T10:00:00Z"),
      name: fc.string(),
      commit: fc.stringMatching(/^[0-9a-f]{40}$/),
    },
    { requiredKeys: ["who", "at"] },
  );
  await fc.assert(
    fc.property(fc.nat(), authors, (number, by) => {
      assert.deepEqual(parseRunNote(formatRunNote(number, by)), { number, who: by.who });
    }),
  );
});
