import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { requireNodeWithRole, runBackupCommand, scopeNodesToDatabase } from "../../../commands/backup/nodes.ts";
import { createPointInTimeBackup, listLogChains, listRecoveryGaps } from "../../../commands/backup/pointInTime.ts";
import { parseRecoveryGaps } from "../../../commands/backup/recoveryGaps.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { type BackupSite, LOG_CHAIN_FILE } from "./backupSite.ts";
import { LOG_FIXTURES } from "./logFixtures.ts";

const WATCH_COMMAND = "systemctl start ha-cluster-backup-logs.service";

/** Tests the log archive through maintenance and faults. Needs a log chain, and the database `blog` of user `author`. */
export function registerLogContinuityTests(engine: string, site: () => BackupSite): void {
  const fixture = LOG_FIXTURES[engine]!;
  /** Times are in seconds. A write that failed may or may not have been committed. */
  const writes: { name: string; sentAt: number; acknowledgedAt: number }[] = [];

  const findServer = async (role: "writer" | "taker") =>
    site().machine(requireNodeWithRole(role, await site().nodes()));
  const listChains = async () => listLogChains(await site().nodes());
  const runAsAdmin = async (server: Machine, sql: string) =>
    assertDone(await server.run(site().dialect.adminClient, sql, undefined, 300));
  const write = async (sql: string) => assert.equal(await site().queryAs("author", "blog", sql), "");

  async function readGaps(server: Machine) {
    const lines = (await server.output("/opt/ha-cluster/backup.sh look")).matchAll(/^(\S+) (.*)$/gm);
    return parseRecoveryGaps([new Map([...lines].map(([, key, value]) => [key!, value!]))]);
  }

  async function withContinuousWrites(action: () => Promise<void>): Promise<void> {
    const stop = new AbortController();
    const writeUntilStopped = async () => {
      while (!stop.signal.aborted) {
        const [name, sentAt] = [`tick-${writes.length}`, Date.now() / 1000];
        const error = await site().queryAs("author", "blog", `INSERT INTO ticks VALUES ('${name}')`);
        writes.push({ name, sentAt, acknowledgedAt: error === "" ? Date.now() / 1000 : Infinity });
        await sleep(300);
      }
    };
    await Promise.all([writeUntilStopped(), action().finally(() => stop.abort())]);
  }

  /** Returns a time with acknowledged writes just before and after it. */
  async function markTime(): Promise<number> {
    const countAcknowledged = () => Promise.resolve(writes.filter((each) => each.acknowledgedAt < Infinity).length);
    const waitForWrites = async () => {
      const before = await countAcknowledged();
      await until("writes to succeed", countAcknowledged, (count) => count > before + 1, { seconds: 90 });
    };
    await waitForWrites();
    const second = await waitForNextSecond();
    await waitForWrites();
    return second;
  }

  /** Asserts that exactly the writes before `second` are recovered. @returns the row counts of the marked values */
  async function assertRecoversTo(second: number, event: string): Promise<string> {
    const nodes = scopeNodesToDatabase("blog", await site().nodes());
    const id = await createPointInTimeBackup(nodes, second, undefined, () => undefined);
    const { stdout } = await site().restic(
      `dump ${id} /dump-blog.sql | grep -oE '(tick|price)-[0-9]+' | sort | uniq -c`,
    );
    const found = new Set(stdout.split(/\s+/));
    const wrong = writes.filter((each) =>
      found.has(each.name) ? each.sentAt >= second : each.acknowledgedAt < second,
    );
    assert.deepEqual(wrong, [], `${event} (${second}): ${JSON.stringify(wrong)}`);
    return stdout;
  }

  async function changeSettings(settings: object): Promise<void> {
    site().cluster.keys = { ...site().cluster.keys, settings };
    for (const index of [0, 1, 2]) {
      assertDone(await site().cluster.push(index));
      await site().stopTimers();
    }
    await site().waitUntilServing();
  }

  async function advanceAndTrimLog(uploader: Machine): Promise<void> {
    await runAsAdmin(await findServer("writer"), fixture.advanceLog);
    await uploader.output(
      `HERE=/opt/ha-cluster ENGINE=${engine} WORK= SCRATCH= IN_SCRATCH=; . $HERE/common.sh; . $HERE/backup-$ENGINE.sh; ${engine}_wait_for_replication`,
    );
    await runAsAdmin(uploader, fixture.trimLog);
  }

  test("one chain recovers exactly around a settings change, a switchover and `patch`", async () => {
    await write("CREATE TABLE ticks (name VARCHAR(20) PRIMARY KEY)");
    const [uploader, { base }] = [await findServer("taker"), (await listChains()).at(-1)!];
    await uploader.output(WATCH_COMMAND);
    const times = new Map<string, number>();
    const patch = async (server: Machine) => {
      await server.output("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*");
      assertDone(await server.patch("database", "run", "never"));
      await site().stopTimers();
      await site().waitUntilServing();
    };
    await withContinuousWrites(async () => {
      const readPid = () => uploader.output("pgrep -o -x 'mariadbd|postgres'");
      const pid = await readPid();
      times.set("before the settings change", await markTime());
      await changeSettings(fixture.restartSettings);
      assert.notEqual(await readPid(), pid);
      times.set("between the settings change and the switchover", await markTime());
      const writer = await findServer("writer");
      // This makes the uploading node Patroni's synchronous standby, and so the next writer.
      if (engine === "postgresql")
        await patch(site().cluster.servers.find((each) => each !== writer && each !== uploader)!);
      await patch(writer);
      times.set("after the switchover", await markTime());
      await uploader.output("/opt/ha-cluster/backup.sh send");
      await uploader.output("/opt/ha-cluster/farewell.sh database");
      times.set("while the uploading node is stopped", await markTime());
      await patch(uploader);
    });
    for (const [event, second] of times) await assertRecoversTo(second, event);
    assert.equal((await listChains()).at(-1)!.base, base);
  });

  test("the log of a large UPDATE is kept until it is uploaded, which does not wait for a running backup", async () => {
    assert.equal(await site().runScheduledBackups(), "");
    const uploader = await findServer("taker");
    await write(`CREATE TABLE goods (id INT PRIMARY KEY, price TEXT, filler TEXT);
INSERT INTO goods SELECT seq, 'price-100', REPEAT('x', 900) FROM ${fixture.series}`);
    const times: number[] = [];
    await withContinuousWrites(async () => {
      times.push(await markTime());
      await write("UPDATE goods SET price = 'price-0'");
      times.push(await markTime());
    });
    await advanceAndTrimLog(uploader);
    // PostgreSQL's log is now large enough for an early upload. MariaDB's is uploaded because it is overdue.
    if (engine === "galera") await uploader.output(`touch -d -11min ${LOG_CHAIN_FILE}`);
    assertDone(await uploader.run(`flock /var/lib/ha-cluster/backup/lock ${WATCH_COMMAND}`, "", undefined, 300));
    assert.ok((await listChains()).some((chain) => chain.until >= times[1]!));
    assert.match(await assertRecoversTo(times[0]!, "before the UPDATE"), /20000 price-100\n/);
    assert.match(await assertRecoversTo(times[1]!, "after the UPDATE"), /20000 price-0\n/);
    assert.deepEqual(await readGaps(uploader), []);
    await write("DROP TABLE goods");
  });

  test("with the backup host down until the log's limit is reached, writes continue and the gap is reported", async () => {
    const { lowLimit } = fixture;
    if ("settings" in lowLimit) await changeSettings({ ...fixture.restartSettings, ...lowLimit.settings });
    const uploader = await findServer("taker");
    if ("sql" in lowLimit) await runAsAdmin(uploader, lowLimit.sql);
    // Only one chain is left, as after a day without a change of roles.
    for (const other of site().cluster.servers) if (other !== uploader) await other.output(`rm -f ${LOG_CHAIN_FILE}`);
    await uploader.output("/opt/ha-cluster/backup.sh send");
    await site().backupHost.output("systemctl stop ssh");
    let missed = 0;
    await withContinuousWrites(async () => {
      await uploader.output(WATCH_COMMAND);
      await advanceAndTrimLog(uploader);
      missed = await markTime();
      await uploader.output(WATCH_COMMAND);
      assert.deepEqual(
        (await readGaps(uploader)).map((gap) => gap.until),
        [null],
      );
      assert.match(await site().runScheduledBackups([uploader]), /Connection refused/);
    }).finally(() => site().backupHost.output("systemctl start ssh"));
    if ("undo" in lowLimit) await runAsAdmin(uploader, lowLimit.undo);
    assert.equal(await site().runScheduledBackups(), "");
    const listed = listRecoveryGaps(await listChains()).map((gap) => ({ from: gap.from, until: gap.until }));
    assert.equal(listed.length, 1);
    assert.deepEqual(await readGaps(uploader), listed);
    await assert.rejects(assertRecoversTo(missed, "in the gap"), /No log covers/);
  });

  test("when the backup node loses power, another takes a base backup without waiting for the schedule", async () => {
    const [uploader, writer, chainCount] = [
      await findServer("taker"),
      await findServer("writer"),
      (await listChains()).length,
    ];
    const substitute = site().cluster.servers.find((each) => each !== writer && each !== uploader)!;
    let second = 0;
    await withContinuousWrites(async () => {
      uploader.powerOff();
      second = await markTime();
    });
    try {
      for (let minute = 0; minute < 3; minute++) await substitute.output(WATCH_COMMAND);
      await site().waitForRunningBackups([substitute]);
    } finally {
      await uploader.powerOn();
      await uploader.output("systemctl start timers.target");
      await site().stopTimers();
      await site().waitUntilServing();
    }
    assert.equal((await listChains()).length, chainCount + 1);
    // PostgreSQL catches up and fills the gap. MariaDB's log is not trusted after a crash.
    if (engine === "postgresql") await assertRecoversTo(second, "during the outage");
    else await assert.rejects(assertRecoversTo(second, "during the outage"), /No log covers/);

    const gaps = listRecoveryGaps(await listChains());
    await site().makeBaseBackupDue(uploader);
    await runBackupCommand(requireNodeWithRole("taker", await site().nodes()), "due");
    await substitute.output(WATCH_COMMAND);
    assert.equal(await substitute.output(`ls ${LOG_CHAIN_FILE} 2>/dev/null || :`), "");
    assert.deepEqual(listRecoveryGaps(await listChains()), gaps);
  });
}
