import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../operate/poll";
import { askElasticsearch } from "../../vendors/ask";
import { vendored } from "../harness/vendored";

const { store, survivesFaults } = vendored("elasticsearch");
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

survivesFaults("the master", master);

test("it is green again without the one that had the clients", async () => {
  await green(3);
  const server = store().servers[await store().writer()]!;
  server.powerOff();
  assert.match(await green(2), /200$/);
  await server.powerOn();
  await green(3);
});
