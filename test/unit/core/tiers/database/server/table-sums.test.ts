import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";
import { scaledRunCount, fc } from "../../../../../support/randomCases.ts";

const SCRIPT = join(ROOT, "core/tiers/database/server/table-sums.pl");

function computeTableChecksums(dump: string): string | undefined {
  const { status, stdout } = spawnSync("perl", [SCRIPT, "whole", "^table (\\S*) ?(.*)$", "^row (.*)$", "^end$"], {
    input: dump,
    encoding: "utf8",
  });
  return status === 0 ? stdout : undefined;
}

const dumpOf = (rows: readonly string[]): string =>
  `row of none\ntable t\n${rows.map((row) => `row ${row}\n`).join("")}end\ntable u\nend\nwhole\n`;
const ROWS = fc.array(fc.constantFrom("", "a", "b", "table u", "end", "whole", "ë"), { maxLength: 5 });

test("two dumps have equal checksums exactly if they have the same rows, counting duplicates and ignoring order", async () => {
  const pairs = ROWS.chain((rows) =>
    fc.tuple(fc.constant(rows), fc.oneof(ROWS, fc.shuffledSubarray(rows, { minLength: rows.length }))),
  );
  await fc.assert(
    fc.property(pairs, ([a, b]) => {
      const [ofA, ofB] = [computeTableChecksums(dumpOf(a)), computeTableChecksums(dumpOf(b))];
      assert.match(ofA!, new RegExp(`^${a.length} [0-9a-f]{16} t\n0 0{16} u\n$`));
      assert.equal(ofA === ofB, JSON.stringify(a.toSorted()) === JSON.stringify(b.toSorted()));
    }),
    {
      numRuns: scaledRunCount(40),
      examples: [
        [
          [
            ["a", "a"],
            ["b", "b"],
          ],
        ],
      ],
    },
  );
});

test("rejects a dump that does not end with the end marker", () => {
  for (const dump of ["", dumpOf(["a"]).replace(/whole\n$/, ""), `${dumpOf(["a"])}more\n`])
    assert.equal(computeTableChecksums(dump), undefined);
});

test("the order of inherited columns does not matter, but the column of each value does", () => {
  const sumOf = (columns: string, row: string) =>
    computeTableChecksums(`INHERITS (parent);\ntable child ${columns}\nrow ${row}\nend\nwhole\n`);
  const original = sumOf('a, "own, ""c""", b', "1\t3\t");
  assert.match(original!, /^1 \w+ child\n$/);
  assert.equal(sumOf('a, b, "own, ""c"""', "1\t\t3"), original);
  assert.notEqual(sumOf('a, b, "own, ""c"""', "1\t3\t"), original);
});
