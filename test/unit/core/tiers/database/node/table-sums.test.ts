import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../../../clients/lab/paths";
import { scaledRunCount, fc } from "../../../../../support/randomCases";

const SCRIPT = join(ROOT, "core/tiers/database/node/table-sums.pl");

function computeTableChecksums(dump: string): string | undefined {
  const { status, stdout } = spawnSync("perl", [SCRIPT, "whole", "^table (.*)$", "^row (.*)$", "^end$"], {
    input: dump,
    encoding: "utf8",
  });
  return status === 0 ? stdout : undefined;
}

const dumpOf = (rows: readonly string[]): string =>
  `row of none\ntable t\n${rows.map((row) => `row ${row}\n`).join("")}end\ntable u\nend\nwhole\n`;
const ROWS = fc.array(fc.constantFrom("", "a", "b", "table u", "end", "whole", "ë"), { maxLength: 5 });

test("two dumps have equal checksums exactly if they have the same rows, counting duplicates and ignoring order", () => {
  const pairs = ROWS.chain((rows) =>
    fc.tuple(fc.constant(rows), fc.oneof(ROWS, fc.shuffledSubarray(rows, { minLength: rows.length }))),
  );
  fc.assert(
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
