import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { CONNECTIVITY_MONITOR } from "../../../core/tiers/elected/elected.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { otherNodes } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import { assertFlushed, COMMITS } from "../harness/disks.ts";
import { storeFaults } from "../harness/store-faults.ts";
import { queryElasticsearch } from "../../support/vendor-packages/queries.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store } = setUpVendorStore("elasticsearch");
const sendRequest = (request: string) => queryElasticsearch(store().runAsClient, request);
const waitForGreen = (nodes: number) =>
  until(
    "all shards to have their replicas",
    () => sendRequest("GET /_cat/health?h=status,node.total"),
    (said) => said.startsWith(`green ${nodes}`),
    { seconds: 180, intervalMs: 500 },
  );

async function findMaster(): Promise<number> {
  await waitForGreen(3);
  const said = await sendRequest("GET /_cat/master?h=ip");
  return store().servers.findIndex((_, at) => said.includes(store().address(at)));
}

const { testAllFaults, testFullDisk } = storeFaults(store, "the master", findMaster);

testAllFaults();

test("connections to a server that stops answering pings are closed once, and it rejoins if only pings are dropped", async (t) => {
  const at = await findMaster();
  const [server, watcher] = [store().servers[at]!, store().servers[otherNodes(at)[0]!]!];
  const since = await watcher.output("date +%s.%6N");
  const said = (unit: string) => watcher.output(`journalctl -q -o cat -u ${unit} --since @${since}`);
  t.after(() => server.output("nft delete table ip deaf"));
  const lost = await countLostWrites(t, "elasticsearch", store().runAsClient, async () => {
    await server.output(
      "nft 'table ip deaf { chain input { type filter hook input priority -1; icmp type echo-request drop; }; }'",
    );
    await until(
      "the node to disconnect from its master",
      () => said("elasticsearch"),
      (text) => /master node .* disconnected/.test(text),
    );
    await waitForGreen(3);
  });
  assert.equal(lost, 0);
  assert.match(
    await said(CONNECTIVITY_MONITOR.unit),
    new RegExp(`^${store().address(at)} stopped answering pings: closed [1-9]\\d* conn.*$`),
  );
});

test("every node with a copy of the shard flushes each write to disk", (t) =>
  assertFlushed(t, { machines: store().servers, user: "elasticsearch", log: "[.]tlog" }, async (careless) => {
    const index = careless ? "careless" : "flushed";
    const settings = { number_of_replicas: 2, ...(careless && { "translog.durability": "async" }) };
    await queryElasticsearch(store().runAsClient, `PUT /${index}?wait_for_active_shards=all`, { settings });
    const said = await queryElasticsearch(store().runAsClient, `PUT /${index}/_doc/[1-${COMMITS}]`, {});
    assert.equal(said.match(/"successful":3/g)?.length, COMMITS);
    await sendRequest(`DELETE /${index}`);
  }));

test("the write monitor detects lost writes", async (t) => {
  const drop = async () => {
    const [newest] = /^ids_\w+/.exec(await sendRequest("GET /_cat/indices/ids_*?h=index&s=creation.date:desc"))!;
    assert.match(await sendRequest(`DELETE /${newest}`), /200$/);
  };
  assert.ok((await countLostWrites(t, "elasticsearch", store().runAsClient, drop)) > 100);
});

test("the cluster returns to green after the active node loses power", async () => {
  await waitForGreen(3);
  const server = store().servers[await store().waitForWriter()]!;
  server.powerOff();
  assert.match(await waitForGreen(2), /200$/);
  await server.powerOn();
  await waitForGreen(3);
});

test("after two nodes are permanently lost, the promoted master lists the lost indices and accepts new nodes", async () => {
  const last = await findMaster();
  const lost = otherNodes(last);
  const elsewhere = { "routing.allocation.exclude._name": store().address(last) };
  for (const [index, settings] of Object.entries({ elsewhere, everywhere: { auto_expand_replicas: "0-all" } })) {
    assert.match(await queryElasticsearch(store().runAsClient, `PUT /${index}`, { settings }), /200$/);
    await waitForGreen(3);
    assert.match(await queryElasticsearch(store().runAsClient, `PUT /${index}/_doc/1`, { is: "kept" }), /201$/);
  }
  for (const at of lost) store().servers[at]!.powerOff();
  const { stdout } = assertDone(await store().promote(last, ...lost));
  const lacking: string[] = stdout.match(/(?<=^the index )\S+(?= has NO copy)/gm) ?? [];
  assert.deepEqual([lacking.includes("elsewhere"), lacking.includes("everywhere")], [true, false]);
  for (const at of lost) {
    await store().createServer(at, `store-new${at}`);
    assertDone(await store().push(at));
  }
  for (const index of lacking) await sendRequest(`DELETE /${index}`);
  await waitForGreen(3);
  assert.match(await sendRequest("GET /everywhere/_doc/1"), /kept/);
});

testFullDisk();
