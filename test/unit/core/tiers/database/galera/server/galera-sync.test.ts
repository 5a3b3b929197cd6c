import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

const SCRIPT = join(import.meta.dirname, "../../../../../../../core/tiers/database/galera/server/galera-sync.sh");

/** Exit code of the sync check for a systemd state and job: 1 means keep waiting, and 2 means give up. */
function runSyncCheck(state: string, job: string): number | null {
  const script = `. ${SCRIPT}
    mariadb_state() { echo ${state}; }
    systemctl() { case $* in *Job*) echo ${job} ;; *MainPID*) echo 0 ;; esac; }
    is_started_and_synced 4711`;
  return spawnSync("sh", ["-c", script]).status;
}

test("the wait for sync continues while MariaDB is briefly inactive during a restart", () => {
  assert.equal(runSyncCheck("inactive", "1234"), 1);
  assert.equal(runSyncCheck("activating", "1234"), 1);
});

test("the wait for sync ends if MariaDB is stopped and has no queued start job", () => {
  for (const state of ["inactive", "failed"]) for (const none of ["", "0"]) assert.equal(runSyncCheck(state, none), 2);
});
