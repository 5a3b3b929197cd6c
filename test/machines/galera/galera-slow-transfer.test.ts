import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import {
  assertDone,
  bootDatabases,
  countTestRows,
  databaseFiles,
  DATABASE_OCTETS,
  readUnitJournal,
  allowBootstrap,
  mainPid,
  pushDatabase,
  waitUntilSynced,
  insertTestRows,
} from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { runSyncOrThrow, type ShellResult } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let donor: Machine, joiner: Machine, third: Machine;

/** At this rate a state transfer of 130 MB takes about 40 s, which exceeds the stall timeout in these tests. */
const RATE = "28mbit";

before(async () => {
  site = Site.open();
  // The third server must be reachable for peer queries, although only the last test pushes to it.
  [donor, joiner, third] = await bootDatabases(site);
  await allowBootstrap(donor);
  assertDone(await pushDatabase(donor, DATABASE_OCTETS[0]));
  await insertTestRows(donor, 30);
  runSyncOrThrow(
    ...["tc", "-n", donor.namespace, "qdisc", "add", "dev", "eth0", "root", "tbf"],
    ...["rate", RATE, "burst", "64kb", "latency", "500ms"],
  );
});
after(() => site.close());

const setSyncTimeouts = (machine: Machine, seconds: { sync: number; join: number }): Promise<string> =>
  machine.output(`sed -i -e 's/^SYNC_STALL_SECONDS=[0-9]*/SYNC_STALL_SECONDS=${seconds.sync}/' \\
    -e 's/^JOIN_DEADLINE_SECONDS=[0-9]*/JOIN_DEADLINE_SECONDS=${seconds.join}/' /opt/ha-cluster/galera-sync.sh`);

test("a state transfer that outlasts the push continues in the background, and the next push waits for it", async () => {
  await setSyncTimeouts(joiner, { sync: 12, join: 25 });
  const cut = await pushDatabase(joiner, DATABASE_OCTETS[1]);
  assert.notEqual(cut.code, 0);
  assert.match(
    cut.stderr,
    /not finished after .*\n.*still copying the cluster's data.*continues in the background\. Run pulumi up again/,
  );
  assert.doesNotMatch(cut.text, /previous files were restored/);
  const pid = await mainPid(joiner);
  assert.notEqual(pid, "0");

  await setSyncTimeouts(joiner, { sync: 12, join: 200 });
  const done = assertDone(await joiner.push("database", "files", databaseFiles(DATABASE_OCTETS[1])));
  assert.match(done.stdout, /waiting for a state transfer that started before this push/);
  assert.equal(await mainPid(joiner), pid);
  await waitUntilSynced(joiner, 2);
  assert.equal(await countTestRows(joiner), 30);
});

/** Wipes the joiner's data and starts a push. Resolves once the state transfer has started. */
async function startFullTransfer(): Promise<{ push: Promise<ShellResult> }> {
  await joiner.output(`systemctl stop mariadb; systemctl reset-failed mariadb || :
rm -r /var/lib/mysql/*; mariadb-install-db --user=mysql >/dev/null`);
  const push = joiner.push("database", "files", databaseFiles(DATABASE_OCTETS[1]));
  const begun = "pgrep -f '[w]srep_sst_rsync --role joiner' && pgrep -f '[r]sync_sst' || :";
  await until("the transfer runs", () => joiner.output(begun), Boolean, { seconds: 60 });
  return { push };
}

test("killing a push leaves the state transfer running", async () => {
  const { push } = await startFullTransfer();
  const pid = await mainPid(joiner);
  await joiner.output("kill $(pgrep -f '[t]imeout -k 10 300 /opt/ha-cluster/push.sh')");
  assert.notEqual((await push).code, 0);
  assert.doesNotMatch((await push).text, /previous files were restored/);
  assert.equal(await mainPid(joiner), pid);
  await waitUntilSynced(joiner, 2, 120);
  assert.equal(await countTestRows(joiner), 30);
});

test("a stalled state transfer is aborted, and the next push restarts it", async () => {
  const { push } = await startFullTransfer();
  await donor.output(
    "nft 'table inet stall { chain output { type filter hook output priority 0; tcp dport 4444 drop; }; }'",
  );
  const given = await push;
  assert.notEqual(given.code, 0);
  assert.match(
    given.stderr,
    /has made no progress for 12 s(.*\n)*The state transfer was stopped\. Run pulumi up again to restart it/,
  );
  assert.equal(await mainPid(joiner), "0");
  assert.match(await donor.output("mariadb -N -e \"SHOW STATUS LIKE 'wsrep_cluster_status'\""), /\tPrimary$/);
  await donor.output("nft delete table inet stall");
  await until(
    "the donor serves again",
    () => donor.output("mariadb -N -e \"SHOW STATUS LIKE 'wsrep_local_state'\""),
    (said) => said.endsWith("\t4"),
    { seconds: 90 },
  );
  assertDone(await joiner.push("database", "files", databaseFiles(DATABASE_OCTETS[1])));
  assert.equal(await countTestRows(joiner), 30);
});

test("a donor that had no quorum when its transfer ended stays stuck until a push restarts it", async () => {
  const said = (name: string): Promise<string> =>
    donor.output(`mariadb -N -e "SHOW STATUS LIKE 'wsrep_${name}'" | cut -f 2`);
  const transfers = (): Promise<string> => donor.output("pgrep -f '[w]srep_sst_rsync --role donor' || :");
  const { push: joins } = await startFullTransfer();
  await until("data flows", () => joiner.output("ss -Htn state established sport = :4444"), Boolean);
  await donor.output(
    "nft 'table inet apart { chain input { type filter hook input priority -1; tcp dport 4567 drop; tcp sport 4567 drop; }; }'",
  );
  await until(
    "the donor to lose quorum",
    () => readUnitJournal(donor, "mariadb"),
    (text) => text.includes("DONOR/DESYNCED -> OPEN"),
  );
  runSyncOrThrow("tc", "-n", donor.namespace, "qdisc", "del", "dev", "eth0", "root");
  await until("the transfer has ended", transfers, (pids) => pids === "", { seconds: 120 });
  await donor.output("nft delete table inet apart");
  assertDone(await joins);
  await until(
    "the donor is back",
    () => said("cluster_status"),
    (status) => status === "Primary",
    { seconds: 60 },
  );
  assertDone(await pushDatabase(third, DATABASE_OCTETS[2]));
  assert.deepEqual([await said("local_state_comment"), await said("ready")], ["Donor/Desynced", "OFF"]);

  await insertTestRows(joiner, 5);
  const repaired = assertDone(await donor.push("database", "files", databaseFiles(DATABASE_OCTETS[0])));
  assert.match(repaired.stdout, /is stuck as a donor(.*\n)*.*restarted and synced/);
  assert.equal(await countTestRows(donor), 35);
});
