import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

const SCRIPT = join(__dirname, "../../../../core/tiers/database/galera/node/galera-sync.sh");

/** What a wait for MariaDB makes of systemd's words: 1 goes on, 2 gives up. */
function verdict(state: string, job: string): number | null {
  const script = `. ${SCRIPT}
    mariadb_state() { echo ${state}; }
    systemctl() { case $* in *Job*) echo ${job} ;; *MainPID*) echo 0 ;; esac; }
    started_and_synced 4711`;
  return spawnSync("sh", ["-c", script]).status;
}

test("MariaDB that restarts is inactive for a moment, and has not failed", () => {
  assert.equal(verdict("inactive", "1234"), 1);
  assert.equal(verdict("activating", "1234"), 1);
});

test("MariaDB that nobody starts any more has", () => {
  for (const state of ["inactive", "failed"]) for (const none of ["", "0"]) assert.equal(verdict(state, none), 2);
});
