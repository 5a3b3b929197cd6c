import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { formatRunNote, assignConfigAuthors } from "../../../../core/diff/author.ts";
import { checkDowngrade, checkOverwrite } from "../../../../core/diff/checkOverwrite.ts";
import type { RunAuthor } from "../../../../core/state/inventory.ts";
import { toConfigs } from "../../../support/state.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

const ANN: RunAuthor = {
  who: "ann@admin1",
  name: "Ann",
  at: "2026-12-17T23:50:11Z",
  commit: "1a2b3c4d5e6f",
  changed: true,
};
const BOB = { who: "bob@admin2" };
const NOTHING_MISSING = { commit: false, file: false };
const LAST_RUN = { number: 14, by: ANN, note: formatRunNote(14, ANN) };

const problemPaths = (...args: Parameters<typeof checkOverwrite>): string[] =>
  checkOverwrite(...args).map(({ path }) => path);

describe("a run that would overwrite newer deployed changes", () => {
  test("is refused with the last run's author, time and commit, and the override command", () => {
    const [checkout, file] = checkOverwrite(LAST_RUN, BOB, { commit: true, file: true }, [], undefined);
    assert.deepEqual([checkout?.path, file?.path], ["(checkout)", "(stack file)"]);
    assert.match(
      checkout!.cause,
      /up 14, ann@admin1 \(Ann\) at 2026-12-17 23:50:11 UTC, commit 1a2b3c4d5e with changes$/,
    );
    assert.match(checkout!.hint, /HA_CLUSTER_OVERWRITE_RUN=14 pulumi up/);
  });

  test("is allowed only if the override names the last run", () => {
    const lacking = { commit: true, file: true };
    assert.deepEqual(problemPaths(LAST_RUN, BOB, lacking, [], "14"), []);
    assert.equal(problemPaths({ ...LAST_RUN, number: 15 }, BOB, lacking, [], "14").length, 2);
  });

  test("for the same author, an older checkout is refused, but an amended commit or older stack file is allowed", () => {
    const [last, lacking] = [
      { ...LAST_RUN, by: { ...ANN, committed: 100 } },
      { commit: true, file: true },
    ];
    const from = (me: Pick<RunAuthor, "who">, committed: number, allowed?: string) =>
      problemPaths(last, { ...me, committed }, lacking, [], allowed);
    assert.deepEqual(
      [from(ANN, 99), from(ANN, 100), from(ANN, 101), from(ANN, 99, "14")],
      [["(checkout)"], ["(checkout)"], [], []],
    );
    assert.deepEqual(from(BOB, 101), ["(checkout)", "(stack file)"]);
  });

  test("is allowed if an older release made the last run and recorded no author", () => {
    assert.deepEqual(problemPaths({ number: 14 }, BOB, { commit: true, file: true }, [LAST_RUN.note], undefined), []);
  });

  test("is allowed if the checkout contains the deployed changes", () =>
    assert.deepEqual(problemPaths(LAST_RUN, BOB, NOTHING_MISSING, [LAST_RUN.note], undefined), []));
});

describe("an outdated Pulumi state that lacks the last run", () => {
  const other = formatRunNote(15, { ...ANN, at: "2026-12-18T00:00:00Z" });

  test("is detected from the run notes stored in the cloud", () => {
    assert.deepEqual(problemPaths(LAST_RUN, BOB, NOTHING_MISSING, [other], undefined), ["(state)"]);
    // Two copies of the state number their runs independently, so a higher number does not mean newer.
    assert.deepEqual(
      problemPaths({ ...LAST_RUN, number: 99, note: formatRunNote(99, ANN) }, BOB, NOTHING_MISSING, [other], undefined),
      ["(state)"],
    );
    assert.deepEqual(problemPaths(LAST_RUN, BOB, { commit: true, file: true }, [other], "15"), []);
  });

  test("is also detected for the same author, except for one run that may have been interrupted at its start", () => {
    assert.deepEqual(problemPaths(LAST_RUN, ANN, NOTHING_MISSING, [formatRunNote(16, ANN)], undefined), ["(state)"]);
    assert.deepEqual(problemPaths(LAST_RUN, ANN, NOTHING_MISSING, [formatRunNote(16, ANN)], "16"), []);
    assert.deepEqual(problemPaths(LAST_RUN, ANN, NOTHING_MISSING, [other], undefined), []);
  });

  test("is detected by run number if the state has no run note because no server existed yet", () => {
    const first = { number: 1, by: ANN };
    assert.deepEqual(problemPaths(first, BOB, NOTHING_MISSING, [formatRunNote(2, ANN)], undefined), ["(state)"]);
    assert.deepEqual(
      problemPaths({ ...first, number: 2 }, BOB, NOTHING_MISSING, [formatRunNote(2, ANN)], undefined),
      [],
    );
  });

  test("is not reported if one server has the matching note, even if others have stale or unrelated notes", () =>
    assert.deepEqual(
      problemPaths(LAST_RUN, BOB, NOTHING_MISSING, [other, LAST_RUN.note, "the old one"], undefined),
      [],
    ));
});

test("the recorded author of a server's configuration changes only when its files change", () => {
  const before = {
    configs: toConfigs({ a: "1", b: "1", c: "1" }),
    steps: { ...parseDeployedState([]).steps, config: { a: { author: "bob@admin2" } } },
  };
  assert.deepEqual(assignConfigAuthors({ a: "1", b: "1", c: "2", d: "1" }, before, { ...ANN, who: "ann o'k@admin1" }), {
    a: "bob@admin2",
    c: "ann_o_k@admin1:1a2b3c4d5e+",
    d: "ann_o_k@admin1:1a2b3c4d5e+",
  });
});

describe("a downgrade of ha-cluster", () => {
  const check = (version: string, deployed: string, allowed?: string, isOutdated = false) =>
    checkDowngrade({ number: 14, by: { ...ANN, version: deployed } }, { version, isOutdated }, allowed);

  test("is refused, unless the override names the last run", () => {
    const [problem] = check("0.2.0", "0.3.0");
    assert.match(problem!.cause, /^0\.2\.0 is installed, but the servers have 0\.3\.0, from pulumi up 14, ann@/);
    assert.match(problem!.hint, /npm ci.*HA_CLUSTER_OVERWRITE_RUN=14 pulumi up/);
    assert.deepEqual([check("0.2.0", "0.3.0", "13").length, check("0.2.0", "0.3.0", "14").length], [1, 0]);
  });

  test("is recognized by the order of semantic versions", () => {
    const versions = ["0.2.0", "0.2.1", "0.9.0", "0.10.0", "1.0.0-rc.2", "1.0.0-rc.10", "1.0.0", "1.0.1+build.5"];
    for (const [i, installed] of versions.entries())
      for (const [j, deployed] of versions.entries())
        assert.equal(check(installed, deployed).length, i < j ? 1 : 0, `${installed} over ${deployed}`);
  });

  test("is suspected if the same version is installed, but not the build in package-lock.json", () => {
    assert.match(check("0.2.0", "0.2.0", undefined, true)[0]!.cause, /package-lock\.json/);
    assert.deepEqual(check("0.3.0", "0.2.0", undefined, true), []);
  });

  test("is not suspected if the last run recorded no version", () => {
    assert.deepEqual(checkDowngrade(LAST_RUN, { version: "0.2.0", isOutdated: true }, undefined), []);
  });
});
