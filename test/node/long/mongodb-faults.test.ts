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

test("each write is flushed by the writer", async (t) => {
  const machines = [store().servers[await store().writer()]!];
  await assertFlushed(t, { machines, user: "mongodb", log: "WiredTigerLog" }, (careless) => {
    const concern = `write_concern=pymongo.WriteConcern(${careless ? "w=1" : ""})`;
    const insert = `db.flushed.with_options(${concern}).insert_one({})`;
    return askMongodb(store().client, `len([${insert} for _ in range(${COMMITS})])`);
  });
});

test("a client that asks for the writer's word alone loses writes, and they are counted", async (t) => {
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

// Its journal has room that was taken beforehand, and its tables have what earlier checkpoints left: it says "No space left" long before it gives up.
survivesFullDisk(
  () => askMongodb(store().client, `db.large.insert_one({"of": os.urandom(4 << 20)})`).catch(String),
  "Main process exited",
);
