import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { restoreFromBackup } from "../../../../commands/restore/restore.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { exec, type ExecResult } from "../../../../clients/process/exec.ts";
import { temporaryFolder } from "../../../support/folder.ts";

/* Each test feeds the output of one script to the code that acts on it. External commands are stubs. */

const { scripts } = readNodeFiles();
const folder = temporaryFolder();
after(() => folder.remove());
for (const [name, text] of Object.entries(scripts)) writeFileSync(join(folder.path, name), text, { mode: 0o755 });

function shell(sourced: readonly string[], code: string): Promise<ExecResult> {
  const sources = ["common.sh", ...sourced].map((name) => `. "$HERE/${name}"`).join("\n");
  const env = { ...process.env, HERE: folder.path, WORK: folder.path };
  return exec("sh", ["-euc", `${sources}\nINCOMING=$WORK\n${code}`], { env, cwd: folder.path });
}

test("a store waits for peers that are syncing, and not for peers that are down", async () => {
  const verdict = async (stubs: string): Promise<number> => {
    const facts = "store_setting() { case $1 in STORE) echo elasticsearch ;; PEERS) echo 192.0.2.1 ;; esac; }";
    return (await shell(["role-store.sh"], `${facts}\n${stubs}\nstore_poll_syncing_peers`)).code;
  };
  const syncing =
    "elasticsearch_local_cluster_uuid() { :; }; elasticsearch_master() { :; }; elasticsearch_has_allocated_shards() { false; }";
  assert.equal(await verdict(syncing), 1);
  assert.equal(await verdict("elasticsearch_local_cluster_uuid() { false; }"), 2);
  const [, mongodb] = /said\["secondary"\]\):\n +print\("(.*)"\)/.exec(scripts["mongodb.py"]!)!;
  assert.equal(await verdict(`elasticsearch_node_problem() { echo '${mongodb!}'; }`), 1);
});

test("promoting an Elasticsearch server reports the indices that lost a shard", async () => {
  const { stdout } = await shell(
    ["role-store.sh"],
    `store_setting() { echo 192.0.2.1; }; store_warn_disk_usage() { :; }; elasticsearch_master() { echo 192.0.2.1; }
elasticsearch_is_member() { :; }; elasticsearch_is_sole_master() { :; }
elasticsearch_shards() { printf 'orders 0 UNASSIGNED\\ninvoices 0 STARTED\\n'; }
elasticsearch_force_quorum`,
  );
  assert.match(stdout, /orders/);
  assert.doesNotMatch(stdout, /invoices/);
});

test("a PostgreSQL node promotes its etcd member if that is a learner", async () => {
  writeFileSync(join(folder.path, "postgresql-etcd.sh"), '#!/bin/sh\necho "etcd script: $1"\n');
  const promotes = async (hasMajority: boolean): Promise<boolean> => {
    const { stdout } = await shell(
      ["engine-postgresql.sh"],
      `mkdir -p stubs; printf '#!/bin/sh\\necho open\\n' >stubs/ask.sh; chmod +x stubs/ask.sh; cp postgresql-etcd.sh stubs; HERE=$PWD/stubs
pg_fact() { echo 192.0.2.1; }; pg_part() { echo standby; }; etcd_has_quorum() { ${hasMajority}; }; etcd_members() { false; }
wait_for() { shift; "$@"; }; pg_reinit_stale_standby() { exit; }
pg_wait_until_healthy`,
    );
    return stdout.includes("etcd script: vote");
  };
  assert.deepEqual([await promotes(true), await promotes(false)], [true, false]);
});

test("a probe that times out fails a push only if the service answered before", async (t) => {
  const silent = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
  t.after(() => silent.close());
  await once(silent, "listening");
  const { port } = silent.address() as AddressInfo;
  const { stdout: timeout } = await shell([], `"$HERE/ask.sh" status 127.0.0.1 ${port} / 1 ''`);
  const passes = async (answeredBefore: boolean): Promise<boolean> => {
    const stubs = `probe_all_listeners() { echo '192.0.2.1 80 http ${timeout.trim()}'; }; did_respond_before_push() { ${answeredBefore}; }; describe_probe_baseline() { :; }; recent_logs() { :; }`;
    return (await shell(["probe.sh"], `PROBES=$HERE/probe.sh; ${stubs}; probe_listeners_after_change`)).code === 0;
  };
  assert.deepEqual([await passes(false), await passes(true)], [true, false]);
});

test("the reason of a refused user change is shown, and other database output is not", async () => {
  for (const script of ["users-galera.sh", "users-postgresql.sh"]) {
    const refusal = scripts[script]!.split("\n").find((line) => line.includes("${USERS_REASON_PREFIX}"))!;
    const { stderr } = await shell(
      ["database-users.sh"],
      `users_pending_changes() { echo remove login ann reports; }; pg_owner_role_name() { echo owner; }
stub_users_remove() { echo 'IDENTIFIED BY hunter2'; ${refusal}; }
users_reconcile stub`,
    );
    assert.ok(stderr.includes(/PREFIX\}([^$"]+)/.exec(refusal)![1]!), stderr);
    assert.doesNotMatch(stderr, /hunter2/);
  }
});

test("`restore` suggests --skip-test-restore when the scratch instance does not fit", async () => {
  const stubs = "restore_free_disk_kib() { echo 1000; }; restore_remove_scratch_instance() { :; }";
  for (const code of [
    "SCRATCH=$WORK/absent; restore_create_scratch_dir",
    "SCRATCH=$WORK; watch_scratch_disk; fail $(cat short)",
  ]) {
    const writer = { name: "db1", flags: ["writer"], run: () => shell(["backup-restore.sh"], `${stubs}\n${code}`) };
    const options = {
      skipTestRestore: false,
      discard: false,
      log: () => undefined,
      signal: new AbortController().signal,
    };
    await assert.rejects(
      restoreFromBackup({ reachable: [writer], errors: [] }, "0123abcd", options),
      /--skip-test-restore/,
    );
  }
});
