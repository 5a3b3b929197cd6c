import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { until } from "../../../clients/process/poll.ts";
import { REPOSITORY } from "../backups/backupHost.ts";
import { registerStoreBackupTests } from "./cases.ts";
import { parseBackupId } from "../backups/backupSite.ts";
import { Site } from "../harness/site.ts";
import { StoreServers } from "../harness/stores.ts";

let site: Site, store: StoreServers;

before(async () => {
  site = Site.open();
  store = await new StoreServers(site, "redis", { downAfter: 3000 }).build();
});
after(() => site.close());

const python = (script: string) =>
  store.runAsClient(`python3 - <<'END'
import os, redis
r, other = (redis.Redis(os.environ["REDIS_HOST"], db=db, password=os.environ["REDIS_PASSWORD"]) for db in (0, 5))
library = lambda name: r.execute_command("FUNCTION", "LOAD", f"#!lua name={name}\\nredis.register_function('{name}', function() return 7 end)")
${script}
END`);

const {
  kept: backupFixture,
  nodes,
  restored: restore,
  machine,
  takeBackup,
} = registerStoreBackupTests(() => store, {
  insertData: async () => {
    await python(`r.mset({f"key {n}": n for n in range(5000)})
r.set(bytes(range(256)), os.urandom(20000)); r.set("session", "Zoë", ex=86400); other.set("elsewhere", "")
r.hset("hash", mapping={f"f{n}": n for n in range(2000)}); r.sadd("set", *(f"m{n}" for n in range(2000)))
r.zadd("ranks", {f"m{n}": n / 7 for n in range(500)}); r.rpush("list", *range(3000))
r.xadd("stream", {"a": 1}); r.xgroup_create("stream", "readers", 0); r.xreadgroup("readers", "one", {"stream": ">"})
library("mine")`);
  },
  modifyData: async () => {
    await python(
      `r.flushall(); r.set("later", 1); r.execute_command("FUNCTION", "DELETE", "mine"); library("mine_later")`,
    );
  },
  readAllData: () =>
    python(`keys = sorted(r.keys())
print(keys, r.mget(keys), other.keys(), r.execute_command("PEXPIRETIME", "session"), sorted(r.hgetall("hash").items()), sorted(r.smembers("set")))
print(r.zrange("ranks", 0, -1, withscores=True), r.lrange("list", 0, -1), r.xrange("stream"), r.exists("stream") and r.xpending("stream", "readers"))
print(r.execute_command("FUNCTION", "LIST", "LIBRARYNAME", "mine*", "WITHCODE"))`),
  verifyAndDeleteCopy: async (id) => {
    const said = await python(`keys = [each.keys("restored-${id}:*") for each in (r, other)]
print(r.get("restored-${id}:session").decode(), r.unlink(*keys[0]), other.unlink(*keys[1]))`);
    assert.equal(said, "Zoë 5007 1");
  },
  testsExpiry: true,
  expectedCounts: /5007 keys +db0\n +1 keys +db5/,
  corruptingPatch: 's/, value, absttl/, source.dump("set") or source.dump("hash") or value, absttl/',
});

test("keys that expire during a restore do not fail it, and a client blocked on a list consumes no restored item", async () => {
  await python(`p = r.pipeline()
for n in range(20000): p.set(f"brief {n}", n, px=1 + n * 6)
p.execute()`);
  const id = parseBackupId(await takeBackup());
  await python(`r.delete("list")`);
  // Not redis-py, which reconnects since version 6, and then rightly takes an item once the restore has ended.
  const blpop = 'REDISCLI_AUTH="$REDIS_PASSWORD" redis-cli -h "$REDIS_HOST" BLPOP list 300';
  const waiting = assert.rejects(store.runAsClient(blpop), /closed the connection|Connection reset/);
  await until(
    "the client to block on the list",
    () => python(`print(r.info("clients")["blocked_clients"])`),
    (said) => said === "1",
  );
  await restore(id);
  await waiting;
  await store.waitForWriter();
  assert.equal(await python(`print(r.llen("list"))`), "3000");
});

test("a backup waits for an exclusive repository lock to be released", async () => {
  const taker = machine(requireNodeWithRole("taker", await nodes()));
  // `restic key passwd` holds an exclusive lock while it waits to read the password from the FIFO.
  await backupFixture.backupHost.output("mkfifo -m 666 /tmp/password");
  const other = backupFixture.restic("key passwd --new-password-file /tmp/password");
  await until(
    "the other restic process to lock the repository",
    () => backupFixture.backupHost.output(`ls ${REPOSITORY}/locks`),
    Boolean,
  );
  const taken = takeBackup();
  await until("the backup to wait", () => taker.output("pgrep -fx 'sleep 3' || :"), Boolean, { seconds: 120 });
  await backupFixture.backupHost.run("cat >/tmp/password", (await backupFixture.backupSettings()).password);
  await other;
  assert.match(await taken, /taken on/);
});

test("restoring as a copy fails and leaves no keys if one key is large enough to block the writer", async () => {
  await python(`r.setrange("large", 33 << 20, "x")`);
  const id = parseBackupId(await takeBackup());
  await assert.rejects(
    runBackupCommand(requireNodeWithRole("writer", await nodes()), `beside ${id}`),
    /would block the Redis writer/,
  );
  assert.equal(await python(`print(r.delete("large"), r.keys("restored-*"))`), "1 []");
});

test("a restore is refused if the backup does not fit in memory twice, and a copy if it does not fit next to the live data", async () => {
  const id = parseBackupId(await takeBackup());
  const writer = requireNodeWithRole("writer", await nodes());
  const limit = (bytes: string) =>
    machine(writer).output(
      `. /etc/ha-cluster/store; . /etc/ha-cluster/secrets/store; REDISCLI_AUTH=$PEER_PASSWORD redis-cli -h $NODE --user peer CONFIG SET maxmemory ${bytes}`,
    );
  await limit(await python(`r.setrange("large", 100 << 20, "x"); print(r.info("memory")["used_memory"] * 6 // 5)`));
  await runBackupCommand(writer, `read ${id}`);
  await assert.rejects(runBackupCommand(writer, `beside ${id}`), /only 0 MiB are available/);
  await limit("1mb");
  await assert.rejects(restore(id), /larger stores.redis.flavor\nNothing was changed/);
});
