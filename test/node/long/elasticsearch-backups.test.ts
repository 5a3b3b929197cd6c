import assert from "node:assert/strict";
import { test } from "node:test";
import { askElasticsearch } from "../../vendors/queries";
import { isBackedUp } from "../backups/stores";
import { idIn } from "../backups/backupSite";
import { assertDone } from "../harness/databases";
import { vendored } from "../harness/vendored";

const { store } = vendored("elasticsearch", { downAfter: 10_000 });

async function does(request: string, body?: object): Promise<string> {
  const said = await askElasticsearch(store().client, request, body);
  assert.match(said, /\n20[01]$/, request);
  return said.slice(0, -4);
}

const { kept, restored, now } = isBackedUp(store, {
  fill: async () => {
    const mappings = { properties: { n: { type: "long" }, code: { type: "keyword" }, lines: { type: "nested" } } };
    const aliases = { few: { filter: { term: { n: 3 } } } };
    await does("PUT /orders", { settings: { number_of_shards: 3 }, mappings, aliases });
    const line = `{"index":{"_id":"&"}}\\n{"n":&,"code":1.10,"words":"Zoë","lines":[{"price":&.25}]}`;
    const url =
      "$ELASTICSEARCH_USER:$ELASTICSEARCH_PASSWORD@$ELASTICSEARCH_HOST:$ELASTICSEARCH_PORT/orders/_bulk?filter_path=errors";
    assert.equal(
      await store().client(`seq 3000 | sed 's/.*/${line}/' | curl -s --json @- "${url}"`),
      '{"errors":false}',
    );
    await does("PUT /orders/_doc/routed?routing=there&version=77&version_type=external", { n: 0 });
    await does("PUT /archive/_doc/1", { n: -1 });
    await does("PUT /archive/_settings", { "index.blocks.read_only": true, "index.default_pipeline": "gone" });
    await does("PUT /none");
    await does("PUT /_index_template/others", { index_patterns: "*-orders", template: { aliases } });
  },
  spoil: async () => {
    for (const path of ["/orders/_doc/7", "/none"]) await does(`DELETE ${path}`);
    await does("PUT /later/_doc/1", { n: -2 });
  },
  everything: async () => {
    await does("POST /_refresh");
    const all = { size: 5000, version: true, sort: { n: { unmapped_type: "long" } }, docvalue_fields: ["code"] };
    const indices = await does("GET /*?filter_path=-**.uuid,-**.creation_date");
    return JSON.stringify([indices, JSON.parse(await does("POST /_search?filter_path=hits", all))], undefined, 1);
  },
  useCopy: async (id) => {
    await does(`GET /restored-${id}-orders/_doc/7`);
    for (const where of ["*", "few"]) assert.match(await does(`GET /${where}/_count?q=n:3`), /"count":1,/);
    await does(`PUT /restored-${id}-archive/_alias/in-service`);
    const dump = assertDone(await kept.restic(`dump ${idIn(await now())} /elasticsearch.ndjson`)).stdout;
    assert.deepEqual(dump.match(/(?<="name":"restored-\w+-)\w+/g), ["archive"]);
    for (const name of ["orders", "archive", "none"]) await does(`DELETE /restored-${id}-${name}`);
  },
  counted: /^ +3001 documents +\w{16} +orders$/m,
  careless: 's/b"".join(batch)/&.replace(b"1.10", b"1.1")/',
});

test("a backup reports indices that cannot be rebuilt from their documents, and a restore leaves them unchanged", async () => {
  await does("PUT /partial", { mappings: { _source: { excludes: ["words"] } } });
  await does("POST /none/_close");
  const said = await now();
  assert.match(said, /WARNING: .*: none partial$/m);
  await restored(idIn(said));
  await store().writer();
  await does("GET /partial,none");
  await does("POST /orders/_close");
  await assert.rejects(restored(idIn(said)), /orders is in its way[^]*Nothing was changed/);
});
