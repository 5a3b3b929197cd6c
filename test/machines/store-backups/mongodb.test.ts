import assert from "node:assert/strict";
import { test } from "node:test";
import { queryMongodb } from "../../support/vendor-packages/queries.ts";
import { registerStoreBackupTests } from "./cases.ts";
import { parseBackupId } from "../backups/backupSite.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store } = setUpVendorStore("mongodb", { downAfter: 6000 });
const query = (expression: string) => queryMongodb(store().runAsClient, expression);
const runStatements = async (...all: string[]) => {
  const names = `(bson := __import__("bson")), (now := __import__("datetime").datetime.utcnow())`;
  assert.equal(await query(`[${[names, ...all].join(", ")}] and "done"`), "done");
};

const { restored: restore, takeBackup } = registerStoreBackupTests(store, {
  insertData: () =>
    runStatements(
      `db.orders.insert_many([{"_id": n, "n": bson.Int64(n), "words": "Zoë " * (n % 50), "at": now} for n in range(12000)])`,
      `db.orders.create_index([("n", -1), ("at", 1)], unique=True), db.orders.create_index([("words", "text")])`,
      `db.orders.create_index("at", expireAfterSeconds=86400)`,
      `db.odd.insert_many([{"price": bson.Decimal128("1.10"), "not": float("nan")}, {"large": os.urandom(16_000_000)}])`,
      `db.odd.update_many({}, {"$set": {"never": bson.Timestamp(0, 0)}})`,
      `db.command("collMod", "odd", validator={"absent": {"$exists": True}})`,
      `db.create_collection("none", collation={"locale": "nl"}).create_index("plain", collation={"locale": "simple"})`,
      `db.create_collection("log", capped=True, size=4096, max=3).insert_many([{"_id": -n} for n in range(9)])`,
      `db.create_collection("clustered", clusteredIndex={"key": {"_id": 1}, "unique": True}).insert_one({})`,
      `db.create_collection("series", timeseries={"timeField": "at", "metaField": "of"}, expireAfterSeconds=86400).insert_many([{"at": now, "of": 1, "n": n} for n in range(9)])`,
      `db.command("create", "few", viewOn="orders", pipeline=[{"$match": {"n": 3}}])`,
    ),
  modifyData: () =>
    runStatements(`db.orders.delete_many({"_id": {"$gt": 11000}})`, "db.odd.drop()", "db.later.insert_one({})"),
  readAllData: () =>
    query(`"\\n".join(sorted(str([each["name"], each["options"], each["type"] == "view" or sorted(str(sorted(index.items())) for index in db[each["name"]].list_indexes()),
      __import__("zlib").crc32(b"".join((list if "capped" in each["options"] else sorted)(map(__import__("bson").encode, db[each["name"]].find()))))]) for each in db.list_collections() if "system." not in each["name"]))`),
  verifyAndDeleteCopy: async (id) => {
    assert.equal(
      await query(`*(db.client.app_${id}[each].count_documents({}) for each in ("orders", "odd", "few"))`),
      "12000 2 1",
    );
    await runStatements(`db.client.drop_database("app_${id}")`);
  },
  expectedCounts: /^ +12000 documents +\w{16} +orders$/m,
  corruptingPatch: 's/"bypassEmptyTsReplacement": True//',
});

test("a backup is consistent while transactions update the first and the last collection", async () => {
  const both = `lambda session: [db[name].update_one({}, {"$inc": {"n": 1}}, session=session) for name in "az"]`;
  await runStatements(`db.a.insert_one({"n": 0})`, `db.z.insert_one({"n": 0})`);
  const writing = runStatements(
    `(own := db.client.start_session())`,
    `[own.with_transaction(${both}) for _ in iter(lambda: os.path.exists("/tmp/enough"), True)]`,
  );
  const id = parseBackupId(await takeBackup().finally(() => store().runAsClient("touch /tmp/enough")));
  await writing;
  await restore(id);
  await store().waitForWriter();
  assert.match(await query(`db.a.find_one()["n"], db.z.find_one()["n"]`), /^([1-9]\d*) \1$/);
});
