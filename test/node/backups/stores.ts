import assert from "node:assert/strict";
import { test } from "node:test";
import { listBackups } from "../../../operations/backup/list";
import {
  runBackupCommand,
  type BackupNode,
  type BackupNodes,
  queryBackupNodes,
  requireNodeWithRole,
} from "../../../operations/backup/nodes";
import { areApplicationsLockedOut, readmitApplications, restoreFromBackup } from "../../../operations/backup/restore";
import { until } from "../../../clients/poll";
import { BACKUP_SETTINGS_FILE } from "../../../core/tiers/backup/files";
import { storeOf } from "../../../core/tiers/store/stores";
import { assertDone, assertRefused } from "../harness/databases";
import { ALL, type StoreServers } from "../harness/stores";
import { assertTakenInSecret, Kept, PASSWORD, REPOSITORY } from "./backupHost";
import { daysAgo, idIn } from "./backupSite";

/** The store-specific test data and expectations. */
interface Contents {
  fill: () => Promise<void>;
  /** Modifies, deletes and adds data. */
  spoil: () => Promise<void>;
  everything: () => Promise<string>;
  /** Asserts that the restored copy has the data that `modifyData` deleted, and then deletes the copy. */
  useCopy: (id: string) => Promise<void>;
  /** The counts that `backup.sh check` must print. */
  counted: RegExp;
  /** A sed command that makes backup-NAME.py corrupt the data as it loads them. */
  careless: string;
}

/**
 * Tests enabling backups on a running store, and restoring lost data. Each test builds on the previous one.
 *
 * @returns helpers for further, store-specific tests
 */
export function isBackedUp(
  store: () => StoreServers,
  { fill, spoil, everything, useCopy, counted, careless }: Contents,
) {
  const kept = new Kept();
  let id: string, whole: string;
  const onAll = (script: string) => Promise.all(store().servers.map((each) => each.output(script)));
  const machine = ({ name }: Pick<BackupNode, "name">) => store().servers.find((each) => each.name === name)!;
  const tick = async () =>
    (
      await onAll("systemctl start ha-cluster-backup.service 2>/dev/null || cat /var/lib/ha-cluster/backup/failed")
    ).join("");
  const served = () => store().writer().then(everything);

  function nodes(servers = store().servers): Promise<BackupNodes> {
    const text = `ENGINE=${store().name}\n`;
    const files = [{ path: BACKUP_SETTINGS_FILE, mode: "0644", owner: "root:root", text, part: "config" as const }];
    const all = servers.map(({ name }) => ({ name, role: "store" as const, files }));
    const find = () => queryBackupNodes({ run: (name, script) => machine({ name }).run(script) }, all, store().name);
    const hasBoth = ({ answered }: BackupNodes) =>
      answered.filter(({ is }) => /writer|taker/.test(is.join())).length === 2;
    return until("a writer and a separate backup node", find, hasBoth, { seconds: 180 });
  }

  async function restored(from: string, { untried = true, discard = true, servers = store().servers } = {}) {
    const said: string[] = [];
    const say = (text: string) => said.push(text);
    await restoreFromBackup(await nodes(servers), from, {
      untried,
      discard,
      say,
      signal: new AbortController().signal,
    });
    return said.join("\n");
  }

  async function carelessly(does: () => Promise<unknown>): Promise<void> {
    const script = `/opt/ha-cluster/backup-${store().name}.py`;
    await onAll(`cp ${script} /root/good && sed -i '${careless}' ${script} && ! cmp -s ${script} /root/good`);
    await does().finally(() => onAll(`cp /root/good ${script}`));
  }

  async function pushAll(): Promise<void> {
    for (const at of ALL) {
      await store().pushSecrets(at);
      assertDone(await store().push(at));
      await store().servers[at]!.output("systemctl stop 'ha-cluster-backup.*'");
    }
  }

  test("enabling store backups restarts nothing, refuses a wrong host key, and leaves creating the repository to the databases", async () => {
    await Promise.all([kept.bootKeeper(store().site), store().writer().then(fill)]);
    whole = await everything();
    const pids = () => onAll(`systemctl show -p MainPID ${storeOf(store().name).daemons[0]!.unit}`);
    const [before, backup] = [await pids(), (store().backup = await kept.keys())];
    store().keys = { ...store().keys, backup: true };
    store().otherKeys = { backup: { ...backup, hostKey: await kept.keeper.output("cat /root/key.pub") } };
    await store().pushSecrets(0);
    assertRefused(await store().push(0), /Host key verification failed/);
    store().otherKeys = { backup: { ...backup, logDays: 3 } };
    await pushAll();
    assert.deepEqual(await pids(), before);
    assertDone(await kept.restic("init"));
  });

  test("the three timers take exactly one backup", async () => {
    const found = await nodes();
    assert.match(await runBackupCommand(requireNodeWithRole("writer", found), "look"), /^newest 0$/m);
    for (let round = 0; round < 2; round++) assert.equal(await tick(), "");
    const [taken, ...others] = await listBackups(found);
    assert.deepEqual([taken?.engine, others], [store().name, []]);
    id = taken!.id;
    assert.match(await runBackupCommand(requireNodeWithRole("writer", found), "look"), /^newest \d{10}$/m);
  });

  test("`check` loads a backup into a scratch instance, and cleans up", async (t) => {
    const said = await runBackupCommand(requireNodeWithRole("taker", await nodes()), `check ${id}`);
    t.diagnostic(said);
    assert.match(said, counted);
    const left = "ls -d /var/lib/ha-cluster-s* /opt/ha-cluster/*/ 2>/dev/null; pgrep -f 'ha-cluster-[s]cratch' || :";
    assert.deepEqual(await onAll(left), ["", "", ""]);
  });

  test("a corrupted or truncated backup is refused", async () => {
    await kept.damaged(() => assert.rejects(restored(id), /verification failed[^]*\nNothing was changed/));
    const [file] = /^\/.*/m.exec((await kept.restic(`ls ${id}`)).stdout)!;
    await kept.restic(`dump ${id} ${file} >/tmp/half && truncate -s $(($(stat -c %s /tmp/half) / 2)) /tmp/half`);
    const { text } = await kept.restic(`backup --stdin --stdin-filename ${file} </tmp/half`);
    await assert.rejects(
      restored(/snapshot (\w+) saved/.exec(text)![1]!),
      /Cannot restore backup \w+: .*(its end|EOF)[^]*\nNothing was changed/,
    );
    assert.equal(await everything(), whole);
  });

  test("taking a backup leaks no secret", async () =>
    assertTakenInSecret(machine(requireNodeWithRole("taker", await nodes()))));

  test("a restore backs up the current data and restores all of the backup", async (t) => {
    await spoil();
    const spoilt = await everything();
    assert.notEqual(spoilt, whole);
    const said = await restored(id, { discard: false });
    t.diagnostic(said);
    assert.equal(await served(), whole);
    assert.ok(!areApplicationsLockedOut(await nodes()));
    await restored(idIn(said));
    assert.equal(await served(), spoilt);
  });

  test("restoring as a copy leaves the live data unchanged, refuses an existing copy, and removes a copy that fails verification", async (t) => {
    const spoilt = await served();
    const beside = async () => runBackupCommand(requireNodeWithRole("writer", await nodes()), `beside ${id}`);
    await assert.rejects(carelessly(beside), /comes back with (an)?other /);
    assert.equal(await everything(), spoilt);
    const said = await beside();
    t.diagnostic(said);
    assert.match(said, new RegExp(`restored as .*${id}.*; the live data is unchanged`));
    await assert.rejects(beside(), /there is a copy already/);
    await useCopy(id);
    assert.equal(await everything(), spoilt);
  });

  test("a restore that fails verification keeps applications locked out of all servers, including rebooted and new ones, until reopened", async () => {
    await assert.rejects(
      carelessly(() => restored(id)),
      /comes back with (an)?other [^]*stay locked out/,
    );
    const writer = machine(requireNodeWithRole("writer", await nodes()));
    writer.powerOff();
    await writer.powerOn();
    await until(
      "the rebooted store server to be healthy",
      () => writer.patch("store", "serves"),
      ({ text }) => text === "",
      { seconds: 180 },
    );
    const lost = store().servers.indexOf(machine(requireNodeWithRole("taker", await nodes())));
    store().servers[lost]!.powerOff();
    await store().make(lost, "store-late");
    assertDone(await store().push(lost));
    await onAll("systemctl stop 'ha-cluster-backup.*'");
    const letIn = () =>
      Promise.all(
        ALL.map(
          async (at) =>
            (await store().balancer.run(`bash -c ': </dev/tcp/${store().address(at)}/${storeOf(store().name).port}'`))
              .code === 0,
        ),
      );
    assert.deepEqual(await letIn(), [false, false, false]);
    await assert.rejects(
      runBackupCommand(requireNodeWithRole("taker", await nodes()), "now"),
      /a restore is running or did not finish/,
    );
    const { keys } = store();
    store().keys = { ...keys, backup: false };
    assertRefused(
      await store()
        .push(0)
        .finally(() => (store().keys = keys)),
      /--reopen/,
    );
    const found = await nodes();
    await readmitApplications({
      ...found,
      answered: [requireNodeWithRole("writer", found), requireNodeWithRole("taker", found)],
    });
    assert.deepEqual((await letIn()).sort(), [false, true, true]);
    assert.equal(await tick(), "");
    assert.deepEqual(await letIn(), [true, true, true]);
  });

  test("after all servers are lost, two of three new servers can restore all data, and get a new dataset ID", async () => {
    for (const each of store().servers) each.powerOff();
    await Promise.all(ALL.map((at) => store().make(at, `store-new${at}`)));
    await store().servers[0]!.output("/opt/ha-cluster/store-founding.sh");
    await pushAll();
    const [first, second, away] = store().servers;
    away!.powerOff();
    await restored(id, { servers: [first!, second!] }).finally(() => away!.powerOn());
    await onAll("systemctl stop 'ha-cluster-backup.*'");
    assert.equal(await served(), whole);
    const found = await nodes();
    assert.notEqual(
      await runBackupCommand(requireNodeWithRole("taker", found), "data"),
      (await listBackups(found))[0]!.data,
    );
  });

  test("expired backups are removed once no other process is using the repository", async () => {
    const found = await nodes();
    const [file] = /^\/.*/m.exec((await kept.restic(`ls ${id}`)).stdout)!;
    const tags = `ha-cluster,why=schedule,data=${await runBackupCommand(requireNodeWithRole("taker", found), "data")}`;
    assertDone(
      await kept.restic(`backup --stdin --stdin-filename ${file} --tag ${tags} --time '${daysAgo(40)}'`, "old"),
    );
    const [old] = await listBackups(found);
    await kept.keeper.output(
      `systemd-run -q --unit other --uid acme -E "RESTIC_PASSWORD=${PASSWORD}" -p KillSignal=INT sh -c 'tail -f /dev/null | restic --no-cache -r ${REPOSITORY} backup --stdin'`,
    );
    const locks = () => kept.keeper.output(`ls ${REPOSITORY}/locks`);
    await until("the other restic process to lock the repository", locks, Boolean);
    assert.match(await runBackupCommand(requireNodeWithRole("taker", found), "now"), /taken[^]*removed later/);
    await kept.keeper.output("systemctl stop other");
    await kept.restic("unlock");
    assert.equal(await tick(), "");
    const ids = (await listBackups(found)).map((each) => each.id);
    assert.deepEqual([ids.includes(old!.id), ids.includes(id)], [false, true]);
  });

  return {
    kept,
    nodes,
    restored,
    machine,
    now: async () => runBackupCommand(requireNodeWithRole("taker", await nodes()), "now"),
  };
}
