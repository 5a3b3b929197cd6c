import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../operate/poll";
import { assertFlushed, COMMITS } from "../harness/disks";
import { storeFaults } from "../harness/store-faults";
import { askElasticsearch } from "../../vendors/ask";
import { vendored } from "../harness/vendored";

const { store, survivesUpgrades } = vendored("elasticsearch");
const ask = (request: string) => askElasticsearch(store().client, request);
const green = (nodes: number) =>
  until(
    "all shards to have their replicas",
    () => ask("GET /_cat/health?h=status,node.total"),
    (said) => said.startsWith(`green ${nodes}`),
    { seconds: 180, every: 500 },
  );

async function master(): Promise<number> {
  await green(3);
  const said = await ask("GET /_cat/master?h=ip");
  return store().servers.findIndex((_, at) => said.includes(store().address(at)));
}

const { survives, survivesFullDisk } = storeFaults(store, "the master", master);

survives();
survivesUpgrades();

test("each write is flushed by all that have a copy", (t) =>
  assertFlushed(t, { machines: store().servers, user: "elasticsearch", log: "[.]tlog" }, async (careless) => {
    const index = careless ? "careless" : "flushed";
    const settings = { number_of_replicas: 2, ...(careless && { "translog.durability": "async" }) };
    await askElasticsearch(store().client, `PUT /${index}?wait_for_active_shards=all`, { settings });
    const said = await askElasticsearch(store().client, `PUT /${index}/_doc/[1-${COMMITS}]`, {});
    assert.equal(said.match(/"successful":3/g)?.length, COMMITS);
    await ask(`DELETE /${index}`);
  }));

test("it is green again without the one that had the clients", async () => {
  await green(3);
  const server = store().servers[await store().writer()]!;
  server.powerOff();
  assert.match(await green(2), /200$/);
  await server.powerOn();
  await green(3);
});

survivesFullDisk();
