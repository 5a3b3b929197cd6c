import assert from "node:assert/strict";
import { test } from "node:test";
import { lostWrites } from "../../monitors/writes";
import { assertFlushed, COMMITS } from "../harness/disks";
import { storeFaults } from "../harness/store-faults";
import { askMongodb } from "../../vendors/queries";
import { vendored } from "../harness/vendored";

const { store, survivesUpgrades } = vendored("mongodb");
const { cut, uncut, survives, survivesFullDisk } = storeFaults(store, "the writer", () => store().writer());

survives();
survivesUpgrades();

test("the writer flushes each write to disk", async (t) => {
  const machines = [store().servers[await store().writer()]!];
  await assertFlushed(t, { machines, user: "mongodb", log: "WiredTigerLog" }, (careless) => {
    const concern = `write_concern=pymongo.WriteConcern(${careless ? "w=1" : ""})`;
    const insert = `db.flushed.with_options(${concern}).insert_one({})`;
    return askMongodb(store().client, `len([${insert} for _ in range(${COMMITS})])`);
  });
});

test("a client with write concern 1 loses writes, and the write monitor detects them", async (t) => {
  const writer = store().servers[await store().writer()]!;
  const careless = (script: string) => store().client(`export WRITE_CONCERN=1\n${script}`);
  const lost = await lostWrites(t, "mongodb", careless, async (writes) => {
    await cut(writer, "$PEERS");
    for (let times = 0; times < 5; times++) await writes();
    await uncut(writer);
    await store().writer();
  });
  assert.ok(lost > 0);
});

// MongoDB logs "No space left" long before it exits, because its journal is preallocated and its tables reuse the
// space of earlier checkpoints.
survivesFullDisk(
  () => askMongodb(store().client, `db.large.insert_one({"of": os.urandom(4 << 20)})`).catch(String),
  "Main process exited",
);
