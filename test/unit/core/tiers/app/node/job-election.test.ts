import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { readNodeFiles } from "../../../../../../core/scripts/readNodeFiles";
import { temporaryFolder } from "../../../../../support/folder";

const folder = temporaryFolder();
after(() => folder.remove());

const ASK = `#!/bin/sh
case " $REACHABLE " in *" $2 "*) exit 0 ;; esac
[ "$1" = tcp ] && echo silent`;

function hasMajority(balancers: string[], reachable: string, database = ""): boolean {
  writeFileSync(join(folder.path, "ask.sh"), ASK, { mode: 0o755 });
  const endpoints = balancers.map((name) => `${name}:8404`).join(" ");
  const script = `setting() { case $2 in BALANCERS) echo ${endpoints} ;; DATABASE_HOST) echo ${database} ;; esac; }
    ${readNodeFiles().scripts["job-election.sh"]!}
    has_election_majority`;
  const env = { PATH: process.env["PATH"], HERE: folder.path, REACHABLE: reachable };
  const { status, stderr } = spawnSync("sh", ["-c", script], { env, encoding: "utf8" });
  assert.equal(stderr, "");
  return status === 0;
}

test("with three load balancers, the side that reaches two has the majority, even without the database", () => {
  const sides = ["lb1 db", "lb2 lb3"].map((side) => hasMajority(["lb1", "lb2", "lb3"], side, "db"));
  assert.deepEqual(sides, [false, true]);
});

test("a tie goes to the side with the database, or else to the first load balancer's", () => {
  const decide = (database?: string) => ["lb1", "lb2 db"].map((side) => hasMajority(["lb1", "lb2"], side, database));
  assert.deepEqual(decide("db"), [false, true]);
  assert.deepEqual(decide(), [true, false]);
});
