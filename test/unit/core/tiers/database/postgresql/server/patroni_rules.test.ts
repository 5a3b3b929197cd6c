import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../../../../dev/harness/lab/paths.ts";

/** `cluster(…)` is the primary p with its standbys a and b under strict quorum commit, apart from the arguments. */
const PRELUDE = `from dataclasses import replace
from patroni_rules import *
healthy = Cluster(False, True, "p", 7, "p", frozenset("ab"), 1, frozenset("ab"), {})
cluster = lambda **changes: replace(healthy, **changes)
silent = lambda **changes: cluster(**{"silent_since": {"a": 7, "b": 7}, **changes})
judge = lambda state, **others: judge_promotion(state, "a", Position(2, 100), others).name`;

/** Asserts the value of each Python expression. */
function assertResults(expected: Record<string, string>): void {
  const expressions = Object.keys(expected);
  const output = execFileSync(
    "python3",
    ["-Bc", [PRELUDE, ...expressions.map((each) => `print(${each})`)].join("\n")],
    {
      cwd: join(ROOT, "core/tiers/database/postgresql/server"),
      encoding: "utf8",
    },
  ).split("\n");
  assert.deepEqual(Object.fromEntries(expressions.map((each, index) => [each, output[index]])), expected);
}

test("a standby is promoted only together with a server that is not ahead, unless it has every commit itself", () => {
  assertResults({
    "judge(healthy)": "WAIT",
    "judge(healthy, b=(2, 100))": "PROMOTE",
    "judge(healthy, b=(2, 101))": "REFUSE",
    "judge(healthy, b=(3, 50))": "REFUSE",
    "judge(healthy, p=(2, 101))": "WAIT",
    "judge(healthy, p=(1, 500))": "PROMOTE",
    "judge(healthy, p=(2, 101), b=(2, 99))": "PROMOTE",
    "judge(cluster(voters={'a'}, quorum=0))": "PROMOTE",
    "judge(cluster(voters={'b'}, quorum=0))": "WAIT",
    "judge(cluster(voters=set(), quorum=0))": "WAIT",
    "judge(cluster(last_primary='a'))": "PROMOTE",
    "judge(cluster(last_primary=None))": "PROMOTE",
  });
});

test("the leader key is released only under strict quorum commit, on current evidence from both standbys", () => {
  assertResults({
    "may_release_key(silent())": "True",
    "may_release_key(silent(voters={'a'}, quorum=0))": "True",
    "may_release_key(silent(silent_since={'a': 7}, voters={'a'}, quorum=0))": "False",
    "may_release_key(silent(silent_since={'a': 7, 'p': 7}, voters={'a'}, quorum=0))": "False",
    "may_release_key(silent(renewal=8))": "False",
    "may_release_key(silent(is_strict_quorum=False))": "False",
    "may_release_key(silent(is_paused=True))": "False",
    "may_release_key(silent(voters=set(), quorum=0))": "False",
    "may_release_key(silent(last_primary='b'))": "False",
  });
});

test("a stalled primary gives way only if every standby is ready, and one of them can be elected", () => {
  assertResults({
    "may_give_way(healthy, 'p', 2)": "True",
    "may_give_way(cluster(is_strict_quorum=False, ready={'a'}, voters={'a'}, quorum=0), 'p', 1)": "True",
    "may_give_way(cluster(ready={'a', 'p'}, voters={'a'}, quorum=0), 'p', 2)": "False",
    "may_give_way(cluster(voters=set(), quorum=0), 'p', 2)": "False",
    "may_give_way(cluster(is_paused=True), 'p', 2)": "False",
    "may_give_way(cluster(leader='a', last_primary='a'), 'p', 2)": "False",
  });
});
