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

/** What an application does with a store. */
interface Contents {
  fill: () => Promise<void>;
  /** Changes, deletes and adds. */
  spoil: () => Promise<void>;
  everything: () => Promise<string>;
  /** Asserts that the copy beside the data has what `spoil` took away, and deletes it. */
  useCopy: (id: string) => Promise<void>;
  /** What `check` has to say. */
  counted: RegExp;
  /** A command of sed after which backup-NAME.py loads something else than the backup has. */
  careless: string;
}

/** Backups come to a store that runs, and bring back what was lost. One story. @returns for tests of that store alone, which follow */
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
    return until("a writer, and another that has the turn", find, hasBoth, { seconds: 180 });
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

  test("backups come without a restart; another host is refused, and the repository is left to the databases", async () => {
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

  test("of three timers one takes a backup; then none is due", async () => {
    const found = await nodes();
    assert.match(await runBackupCommand(requireNodeWithRole("writer", found), "look"), /^newest 0$/m);
    for (let round = 0; round < 2; round++) assert.equal(await tick(), "");
    const [taken, ...others] = await listBackups(found);
    assert.deepEqual([taken?.engine, others], [store().name, []]);
    id = taken!.id;
    assert.match(await runBackupCommand(requireNodeWithRole("writer", found), "look"), /^newest \d{10}$/m);
  });

  test("check loads it into a scratch instance, and leaves nothing", async (t) => {
    const said = await runBackupCommand(requireNodeWithRole("taker", await nodes()), `check ${id}`);
    t.diagnostic(said);
    assert.match(said, counted);
    const left = "ls -d /var/lib/ha-cluster-s* /opt/ha-cluster/*/ 2>/dev/null; pgrep -f 'ha-cluster-[s]cratch' || :";
    assert.deepEqual(await onAll(left), ["", "", ""]);
  });

  test("one with a flipped bit is refused, and so is half of one", async () => {
    await kept.damaged(() => assert.rejects(restored(id), /verification failed[^]*\nNothing was changed/));
    const [file] = /^\/.*/m.exec((await kept.restic(`ls ${id}`)).stdout)!;
    await kept.restic(`dump ${id} ${file} >/tmp/half && truncate -s $(($(stat -c %s /tmp/half) / 2)) /tmp/half`);
    const { text } = await kept.restic(`backup --stdin --stdin-filename ${file} </tmp/half`);
    await assert.rejects(
      restored(/snapshot (\w+) saved/.exec(text)![1]!),
      /can't be restored: .*(its end|EOF)[^]*\nNothing was changed/,
    );
    assert.equal(await everything(), whole);
  });

  test("a backup shows no secret", async () =>
    assertTakenInSecret(machine(requireNodeWithRole("taker", await nodes()))));

  test("a restore brings everything back, and keeps what was there", async (t) => {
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

  test("it comes beside the data, once, which stay as they are; a copy that differs is taken away", async (t) => {
    const spoilt = await served();
    const beside = async () => runBackupCommand(requireNodeWithRole("writer", await nodes()), `beside ${id}`);
    await assert.rejects(carelessly(beside), /comes back with (an)?other /);
    assert.equal(await everything(), spoilt);
    const said = await beside();
    t.diagnostic(said);
    assert.match(said, new RegExp(`restored as .*${id}.*; all else is as it was`));
    await assert.rejects(beside(), /there is a copy already/);
    await useCopy(id);
    assert.equal(await everything(), spoilt);
  });

  test("one that brings something else is found out; applications stay out of every server, one that boots and a new one too, until they are let in", async () => {
    await assert.rejects(
      carelessly(() => restored(id)),
      /comes back with (an)?other [^]*stay locked out/,
    );
    const writer = machine(requireNodeWithRole("writer", await nodes()));
    writer.powerOff();
    await writer.powerOn();
    await until(
      "it to serve",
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
      /a restore has not come to its end/,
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

  test("all servers are lost: two new ones of three get everything, and leave the old backups alone", async () => {
    for (const each of store().servers) each.powerOff();
    await Promise.all(ALL.map((at) => store().make(at, `store-anew${at}`)));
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

  test("old ones are removed when nobody else uses the repository", async () => {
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
    await until("its lock", locks, Boolean);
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
