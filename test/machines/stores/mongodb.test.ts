import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Machine } from "../harness/machine.ts";
import { assertDone } from "../harness/databases.ts";
import { queryMongodb } from "../../support/vendor-packages/queries.ts";
import { storeFaults } from "../harness/store-faults.ts";
import { TEST_SECRETS } from "../harness/stores.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store, testMaintenance } = setUpVendorStore("mongodb", { downAfter: 2000 });
const runQuery = (expression: string, version?: number) => queryMongodb(store().runAsClient, expression, version);
const hasTestDocument = async (version?: number) =>
  (await runQuery(`db.things.find_one("first")["is"]`, version)) === "kept";

test("the application can use indexes, joins and transactions in its own database, and has no other privileges", async () => {
  await store().waitForWriter();
  assert.equal(await runQuery(`db.things.insert_one({"_id": "first", "is": "kept"}).inserted_id`), "first");
  assert.equal(await runQuery(`db.things.create_index("is")`), "is_1");
  const lookup = `{"$lookup": {"from": "things", "localField": "is", "foreignField": "is", "as": "same"}}`;
  assert.equal(await runQuery(`len(db.things.aggregate([${lookup}]).next()["same"])`), "1");
  const transaction = `lambda session: db.things.insert_one({"_id": 2}, session=session).inserted_id`;
  assert.equal(await runQuery(`db.client.start_session().with_transaction(${transaction})`), "2");
  assert.equal(await runQuery(`db.things.update_one({"_id": 2}, {"$set": {"is": "done"}}).modified_count`), "1");
  assert.equal(await runQuery(`db.things.delete_many({"is": "done"}).deleted_count`), "1");
  for (const forbidden of [
    `db.client.admin.command("replSetStepDown", 60)`,
    `db.command("createUser", "mine", pwd="mine", roles=[])`,
    `db.client.local.oplog.rs.find_one()`,
    `pymongo.MongoClient(*db.client.address, directConnection=True).app.things.find_one()`,
  ])
    assert.equal(await runQuery(forbidden), "Unauthorized", forbidden);
});

test("the replica set key cannot be used to log in through a load balancer", async () => {
  const login = `username="__system", password="${TEST_SECRETS.storePassword("mongodb", "peers")}", authSource="local"`;
  const ping = (host: string) =>
    `pymongo.MongoClient("${host}", directConnection=True, ${login}).admin.command("ping")["ok"]`;
  assert.equal(await runQuery(ping(store().planned.internal.vip)), "AuthenticationFailed");
  assert.equal(
    await store().servers[0]!.output(`python3 -c 'import pymongo; print(${ping(store().address(1))})'`),
    "1.0",
  );
});

const asPeer = (statement: string) => (server: Machine) =>
  server.output(`cd /opt/ha-cluster; python3 -Bc 'from mongodb import *
with as_peer(NODE) as client: client.${statement}'`);

test("a manual change to the application's account is detected, and a push reverts it", async () => {
  const user = await store().runAsClient("echo $MONGODB_USER");
  const changes = [`pwd="other"`, `roles=["read"]`, `authenticationRestrictions=[{"clientSource": ["::1"]}]`];
  const drifts = [...changes.map((each) => `"updateUser", "${user}", ${each}`), `"dropUser", "${user}"`];
  await store().assertAccountRepaired(drifts.map((each) => asPeer(`app.command(${each})`)));
  assert.ok(await hasTestDocument());
});

test("a secondary that stops applying the oplog is reported as lagging", async () => {
  const secondary = store().servers[((await store().waitForWriter()) + 1) % 3]!;
  await asPeer(`admin.command("fsync", lock=True)`)(secondary);
  const said = () => secondary.patch("store", "serves");
  await until("the replication lag to be reported", said, ({ text }) => /is \d+ s behind the writer/.test(text), {
    seconds: 90,
    intervalMs: 2000,
  }).finally(() => asPeer(`admin.command("fsyncUnlock")`)(secondary));
  await store().waitForWriter();
});

test("changing downAfter does not restart mongod", async () => {
  const [server] = store().servers;
  const running = await server!.output("systemctl show -p MainPID mongod");
  store().keys = { ...store().keys, downAfter: 4000 };
  for (const at of [0, 1, 2]) assertDone(await store().push(at));
  assert.equal(await server!.output("systemctl show -p MainPID mongod"), running);
  assert.match(
    await server!.output("journalctl -u mongod | grep 'New replica set config' | tail -n 1"),
    /"electionTimeoutMillis":4000/,
  );
});

testMaintenance(hasTestDocument);
storeFaults(store, "the writer", () => store().waitForWriter()).testTwoDatacenters(hasTestDocument);

test("after one of two nodes is lost, the other can be promoted, and the lost node can rejoin later", async () => {
  const [last, lost] = store().servers;
  // Earlier documentation told operators to run this command, so it must keep working.
  assert.match(
    (await last!.run("/opt/ha-cluster/mongodb.py promote")).stderr,
    /may have more recent data\. Nothing was changed/,
  );
  lost!.powerOff();
  assert.match(assertDone(await store().promote(0, 1)).stdout, /this server is the writer/);
  await store().waitForWriter([last!]);
  assert.equal(await runQuery(`db.things.insert_one({"_id": "alone"}).inserted_id`), "alone");
  await lost!.powerOn();
  assertDone(await store().push(1));
  await store().waitForWriter();
  assert.ok(await hasTestDocument());
});

test("an empty server that finds no peer does not bootstrap a new replica set", async () => {
  for (const each of store().servers) each.powerOff();
  await store().createServer(0, "store-last");
  assert.match((await store().push(0)).stderr, /found no peer to copy it from/);
});
