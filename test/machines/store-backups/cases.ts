import assert from "node:assert/strict";
import { test } from "node:test";
import { listBackups } from "../../../commands/backup/list.ts";
import {
  runBackupCommand,
  type BackupNode,
  type BackupNodes,
  queryBackupNodes,
  requireNodeWithRole,
} from "../../../commands/backup/nodes.ts";
import { areApplicationsLockedOut, readmitApplications, restoreFromBackup } from "../../../commands/restore/restore.ts";
import { until } from "../../../clients/process/poll.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { BACKUP_SETTINGS_FILE, renderBackupSecretFiles } from "../../../core/tiers/backup/backupFiles.ts";
import { renderStoreSecretFiles } from "../../../core/tiers/store/render/storeFiles.ts";
import { getStoreDefinition } from "../../../core/tiers/store/stores.ts";
import { assertDone, assertRefused } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { ALL_SERVERS, type StoreServers, TEST_SECRETS } from "../harness/stores.ts";
import { BackupHostFixture, PASSWORD, REPOSITORY } from "../backups/backupHost.ts";
import { daysAgo, parseBackupId } from "../backups/backupSite.ts";
import { bootBackupProxy } from "../backups/bootBackupProxy.ts";

/** The store-specific test data and expectations. */
interface StoreTestData {
  insertData: () => Promise<void>;
  /** Modifies, deletes and adds data. */
  modifyData: () => Promise<void>;
  readAllData: () => Promise<string>;
  /** Asserts that the restored copy has the data that `modifyData` deleted, and then deletes the copy. */
  verifyAndDeleteCopy: (id: string) => Promise<void>;
  /** The counts that `backup.sh check` must print. */
  expectedCounts: RegExp;
  /** A sed command that makes backup-NAME.py corrupt the data as it loads them. */
  corruptingPatch: string;
  /** Also tests the expiry of backups. All stores share that code, so only the fastest store sets this. */
  testsExpiry?: boolean;
  /** Registers tests that run once the first backup exists. They must leave the data as it was. */
  afterFirstBackup?: () => void;
}

/**
 * Tests enabling backups on a running store, and restoring lost data. Each test builds on the previous one.
 *
 * @returns helpers for further, store-specific tests
 */
export function registerStoreBackupTests(
  store: () => StoreServers,
  {
    insertData,
    modifyData,
    readAllData,
    verifyAndDeleteCopy,
    expectedCounts,
    corruptingPatch,
    testsExpiry = false,
    afterFirstBackup,
  }: StoreTestData,
) {
  const backupFixture = new BackupHostFixture();
  let id: string, originalData: string;
  const runOnAllServers = (script: string) => Promise.all(store().servers.map((each) => each.output(script)));
  const machine = ({ name }: Pick<BackupNode, "name">) => store().servers.find((each) => each.name === name)!;
  // The test restore starts another Elasticsearch at low priority, which takes minutes beside other tests.
  const runSlowScript = (server: Machine, script: string) => server.run(script, "", undefined, 600);
  const runScheduledBackups = async () => {
    const script = "systemctl start ha-cluster-backup.service 2>/dev/null || cat /var/lib/ha-cluster/backup/failed";
    const results = await Promise.all(store().servers.map((each) => runSlowScript(each, script)));
    return results.map(({ text }) => text).join("");
  };
  const readWhenServing = () => store().waitForWriter().then(readAllData);

  function nodes(servers = store().servers): Promise<BackupNodes> {
    const text = `ENGINE=${store().name}\n`;
    const files = [{ path: BACKUP_SETTINGS_FILE, mode: "0644", owner: "root:root", text, part: "config" as const }];
    const all = servers.map(({ name }) => ({ name, role: "store" as const, files }));
    const run = (name: string, script: string) => runSlowScript(machine({ name }), script);
    const find = () => queryBackupNodes({ run }, all, store().name);
    const hasWriterAndBackupNode = ({ reachable }: BackupNodes) =>
      reachable.filter(({ flags }) => /writer|taker/.test(flags.join())).length === 2;
    return until("a writer and a separate backup node", find, hasWriterAndBackupNode, { seconds: 180 });
  }

  async function restore(from: string, { skipTestRestore = true, discard = true, servers = store().servers } = {}) {
    const output: string[] = [];
    const log = (text: string) => output.push(text);
    await restoreFromBackup(await nodes(servers), from, {
      skipTestRestore,
      discard,
      log,
      signal: new AbortController().signal,
    });
    return output.join("\n");
  }

  async function withCorruptingLoader(action: () => Promise<unknown>, patch = corruptingPatch): Promise<void> {
    const script = `/opt/ha-cluster/backup-${store().name}.py`;
    await runOnAllServers(`cp ${script} /root/good && sed -i '${patch}' ${script} && ! cmp -s ${script} /root/good`);
    await action().finally(() => runOnAllServers(`cp /root/good ${script}`));
  }

  async function pushAll(): Promise<void> {
    for (const at of ALL_SERVERS) {
      await store().pushSecrets(at);
      assertDone(await store().push(at));
      await store().servers[at]!.output("systemctl stop 'ha-cluster-backup.*'");
    }
  }

  test("a destination turns the store's backups on, and restarts nothing", async () => {
    await Promise.all([backupFixture.bootBackupHost(store().site), store().waitForWriter().then(insertData)]);
    originalData = await readAllData();
    const pids = () =>
      runOnAllServers(`systemctl show -p MainPID ${getStoreDefinition(store().name).daemons[0]!.unit}`);
    const [before, backup] = [await pids(), (store().backup = await backupFixture.backupSettings())];
    store().otherKeys = { backup };
    // Release 0.3.0 gave a store these secrets. A later test checks that no copy of them is left.
    const { planned } = store();
    const oldSecrets = [
      ...renderStoreSecretFiles(planned, planned.stores[0]!, TEST_SECRETS),
      ...renderBackupSecretFiles(planned.database!.backup!, backup),
    ];
    assertDone(await store().servers[0]!.push("store", "secrets", bundleFiles(oldSecrets)));
    await bootBackupProxy(store().site, store().planned, backup);
    await pushAll();
    assert.deepEqual(await pids(), before);
    assertDone(await backupFixture.restic("init"));
    await backupFixture.useFastKey();
  });

  test("the three timers take exactly one backup, and test-restore it", async () => {
    const found = await nodes();
    assert.match(await runBackupCommand(requireNodeWithRole("writer", found), "look"), /^newest 0$/m);
    for (let round = 0; round < 2; round++) assert.equal(await runScheduledBackups(), "");
    const [taken, ...others] = await listBackups(found);
    assert.deepEqual([taken?.engine, others], [store().name, []]);
    id = taken!.id;
    assert.match(await runBackupCommand(requireNodeWithRole("writer", found), "look"), /^newest \d{10}$/m);
    assert.match(await runBackupCommand(requireNodeWithRole("taker", found), "look"), /^tested \d{10}$/m);
  });

  afterFirstBackup?.();

  test("`check` loads a backup into a scratch instance, and cleans up", async (t) => {
    const output = await runBackupCommand(requireNodeWithRole("taker", await nodes()), `check ${id}`);
    t.diagnostic(output);
    assert.match(output, expectedCounts);
    const findLeftovers =
      "ls -d /var/lib/ha-cluster-s* /opt/ha-cluster/*/ 2>/dev/null; pgrep -f 'ha-cluster-[s]cratch' || :";
    assert.deepEqual(await runOnAllServers(findLeftovers), ["", "", ""]);
  });

  test("a corrupted or truncated backup is refused", async () => {
    await backupFixture.withCorruptedPack(() =>
      assert.rejects(restore(id), /verification failed[^]*\nNothing was changed/),
    );
    const [file] = /^\/.*/m.exec((await backupFixture.restic(`ls ${id}`)).stdout)!;
    await backupFixture.restic(
      `dump ${id} ${file} >/tmp/half && truncate -s $(($(stat -c %s /tmp/half) / 2)) /tmp/half`,
    );
    const { text } = await backupFixture.restic(`backup --stdin --stdin-filename ${file} </tmp/half`);
    await assert.rejects(
      restore(/snapshot (\w+) saved/.exec(text)![1]!),
      /Cannot restore backup \w+: .*(truncated or corrupt|EOF)[^]*\nNothing was changed/,
    );
    assert.equal(await readAllData(), originalData);
  });

  test("the store's servers have neither the repository's password nor the backup host's key", async () => {
    const { privateKey } = await backupFixture.backupSettings();
    const find = `grep -rlF -e "${PASSWORD}" -e '${privateKey.split("\n")[3]!}' /etc /var/lib/ha-cluster || :`;
    assert.deepEqual(await runOnAllServers(find), ["", "", ""]);
  });

  test("a restore backs up the current data and restores all of the backup", async (t) => {
    await modifyData();
    const modifiedData = await readAllData();
    assert.notEqual(modifiedData, originalData);
    const output = await restore(id, { discard: false });
    t.diagnostic(output);
    assert.equal(await readWhenServing(), originalData);
    assert.ok(!areApplicationsLockedOut(await nodes()));
    await restore(parseBackupId(output));
    assert.equal(await readWhenServing(), modifiedData);
  });

  test("restoring as a copy leaves the live data unchanged, refuses an existing copy, and removes a copy that fails verification", async (t) => {
    const modifiedData = await readWhenServing();
    const restoreAsCopy = async () => runBackupCommand(requireNodeWithRole("writer", await nodes()), `beside ${id}`);
    await assert.rejects(withCorruptingLoader(restoreAsCopy), /differs from the backup/);
    assert.equal(await readAllData(), modifiedData);
    const output = await restoreAsCopy();
    t.diagnostic(output);
    assert.match(output, new RegExp(`restored as .*${id}.*; the live data is unchanged`));
    await assert.rejects(restoreAsCopy(), /a copy already exists/);
    await verifyAndDeleteCopy(id);
    assert.equal(await readAllData(), modifiedData);
  });

  test("a restore that fails verification keeps applications locked out of all servers, including rebooted and new ones, until reopened", async () => {
    await assert.rejects(
      withCorruptingLoader(() => restore(id)),
      /differs from the backup[^]*stay locked out/,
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
    await store().createServer(lost, "store-late");
    assertDone(await store().push(lost));
    await runOnAllServers("systemctl stop 'ha-cluster-backup.*'");
    const probeClientAccess = () =>
      Promise.all(
        ALL_SERVERS.map(
          async (at) =>
            (
              await store().balancer.run(
                `bash -c ': </dev/tcp/${store().address(at)}/${getStoreDefinition(store().name).port}'`,
              )
            ).code === 0,
        ),
      );
    assert.deepEqual(await probeClientAccess(), [false, false, false]);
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
      reachable: [requireNodeWithRole("writer", found), requireNodeWithRole("taker", found)],
    });
    assert.deepEqual((await probeClientAccess()).sort(), [false, true, true]);
    assert.equal(await runScheduledBackups(), "");
    assert.deepEqual(await probeClientAccess(), [true, true, true]);
  });

  test("after all servers are lost, two of three new servers can restore all data, and get a new dataset ID", async () => {
    for (const each of store().servers) each.powerOff();
    await Promise.all(ALL_SERVERS.map((at) => store().createServer(at, `store-new${at}`)));
    await store().servers[0]!.output("/opt/ha-cluster/store-founding.sh");
    await pushAll();
    const [first, second, stoppedServer] = store().servers;
    stoppedServer!.powerOff();
    await restore(id, { servers: [first!, second!] }).finally(() => stoppedServer!.powerOn());
    await runOnAllServers("systemctl stop 'ha-cluster-backup.*'");
    assert.equal(await readWhenServing(), originalData);
    const found = await nodes();
    assert.notEqual(
      await runBackupCommand(requireNodeWithRole("taker", found), "data"),
      (await listBackups(found))[0]!.data,
    );
  });

  if (testsExpiry)
    test("expired backups are removed once no other process is using the repository", async () => {
      const found = await nodes();
      const [file] = /^\/.*/m.exec((await backupFixture.restic(`ls ${id}`)).stdout)!;
      const tags = `ha-cluster,engine=${store().name},why=schedule,data=${await runBackupCommand(requireNodeWithRole("taker", found), "data")}`;
      assertDone(
        await backupFixture.restic(
          `backup --stdin --stdin-filename ${file} --tag ${tags} --time '${daysAgo(40)}'`,
          "old",
        ),
      );
      const [old] = await listBackups(found);
      await backupFixture.backupHost.output(
        `systemd-run -q --unit other --uid acme -E "RESTIC_PASSWORD=${PASSWORD}" -p KillSignal=INT sh -c 'tail -f /dev/null | restic --no-cache -r ${REPOSITORY} backup --stdin'`,
      );
      const locks = () => backupFixture.backupHost.output(`ls ${REPOSITORY}/locks`);
      await until("the other restic process to lock the repository", locks, Boolean);
      assert.match(await runBackupCommand(requireNodeWithRole("taker", found), "now"), /taken[^]*removed later/);
      await backupFixture.backupHost.output("systemctl stop other");
      await backupFixture.restic("unlock");
      assert.equal(await runScheduledBackups(), "");
      const ids = (await listBackups(found)).map((each) => each.id);
      assert.deepEqual([ids.includes(old!.id), ids.includes(id)], [false, true]);
    });

  return {
    kept: backupFixture,
    nodes,
    restored: restore,
    machine,
    withCorruptingLoader,
    takeBackup: async () => runBackupCommand(requireNodeWithRole("taker", await nodes()), "now"),
  };
}
