import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { assertFlushed, COMMITS } from "../harness/disks.ts";
import { storeFaults } from "../harness/store-faults.ts";
import { queryMongodb } from "../../support/vendor-packages/queries.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store } = setUpVendorStore("mongodb", { downAfter: 2000 });
const { cut, uncut, testAllFaults, testFullDisk } = storeFaults(store, "the writer", () => store().waitForWriter());

testAllFaults({
  "has a hung disk": {
    // MongoDB keeps acknowledging writes until its buffers are full, so wait for the failover itself.
    inject: async (writer) => {
      writer.hangDisk();
      const findWriter = async () => store().servers[await store().waitForWriter([])];
      await until("another writer", async () => (await findWriter()) !== writer, Boolean, { seconds: 90 });
    },
    heal: (writer) => Promise.try(() => writer.resumeDisk()),
  },
});

test("the writer flushes each write to disk", async (t) => {
  const machines = [store().servers[await store().waitForWriter()]!];
  await assertFlushed(t, { machines, user: "mongodb", log: "WiredTigerLog" }, (careless) => {
    const concern = `write_concern=pymongo.WriteConcern(${careless ? "w=1" : ""})`;
    const insert = `db.flushed.with_options(${concern}).insert_one({})`;
    return queryMongodb(store().runAsClient, `len([${insert} for _ in range(${COMMITS})])`);
  });
});

test("a client with write concern 1 loses writes, and the write monitor detects them", async (t) => {
  const writer = store().servers[await store().waitForWriter()]!;
  const careless = (script: string) => store().runAsClient(`export WRITE_CONCERN=1\n${script}`);
  const lost = await countLostWrites(t, "mongodb", careless, async (writes) => {
    await cut(writer, "$PEERS");
    for (let times = 0; times < 5; times++) await writes();
    await uncut(writer);
    await store().waitForWriter();
  });
  assert.ok(lost > 0);
});

// MongoDB logs "No space left" long before it exits, because its journal is preallocated and its tables reuse the
// space of earlier checkpoints.
testFullDisk(
  () => queryMongodb(store().runAsClient, `db.large.insert_one({"of": os.urandom(4 << 20)})`).catch(String),
  "Main process exited",
);
