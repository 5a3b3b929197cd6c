import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../../../support/folder.ts";

const CORE = join(import.meta.dirname, "../../../../../../core");

/** Runs `script` with the functions of a storage server. Each wait makes a single attempt. */
function runOnStorageServer(script: string) {
  const setup = `. ${CORE}/push/server/common.sh
    . ${CORE}/tiers/storage/server/drbd.sh
    . ${CORE}/tiers/storage/server/pacemaker.sh
    eval "$(grep -v '^\\. ' ${CORE}/tiers/storage/server/role-storage.sh)"
    PATH=$PATH:/usr/sbin
    storage_poll() { shift && "$@"; }`;
  return spawnSync("sh", ["-c", `${setup}\n${script}`], { encoding: "utf8" });
}

test("a push to a data node succeeds during a resync, but not if DRBD is disconnected or NFS is down", () => {
  const cases: [drbd: string, isNfsRunning: boolean, exitCode: number][] = [
    ["Connected UpToDate/UpToDate", true, 0],
    ["SyncTarget Inconsistent/UpToDate", true, 0],
    ["SyncSource UpToDate/Inconsistent", true, 0],
    ["SyncTarget Inconsistent/UpToDate", false, 1],
    ["WFConnection Inconsistent/DUnknown", true, 1],
  ];
  for (const [drbd, isNfsRunning, exitCode] of cases) {
    const { status, stderr } = runOnStorageServer(`drbd_state() { echo ${drbd}; }
      pacemaker_runs_nfs() { ${isNfsRunning}; }
      pacemaker_has_joined() { PACEMAKER_STATUS=; }
      storage_has_volume() { :; }
      crm_mon() { :; }
      wait_until_data_node_is_ready`);
    assert.equal(status, exitCode, `${drbd}: ${stderr}`);
  }
});

test("a file system without reserved blocks gets 32 MiB for root, once", (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const { stdout, stderr } = runOnStorageServer(`DRBD_DEVICE=${folder.path}/volume
    mkfs.ext4 -q -m 0 $DRBD_DEVICE 1G
    drbd_reserve_space
    drbd_reserve_space
    dumpe2fs -h $DRBD_DEVICE 2>/dev/null`);
  assert.match(stdout, /^Reserved block count: +8192$[^]*^Block size: +4096$/m, stderr);
  assert.equal(stderr.match(/Setting reserved blocks/g)?.length, 1);
});
