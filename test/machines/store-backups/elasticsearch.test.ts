import assert from "node:assert/strict";
import { test } from "node:test";
import { queryElasticsearch } from "../../support/vendor-packages/queries.ts";
import { registerStoreBackupTests } from "./cases.ts";
import { parseBackupId } from "../backups/backupSite.ts";
import { assertDone } from "../harness/databases.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store } = setUpVendorStore("elasticsearch", { downAfter: 10_000 });

async function requestOk(request: string, body?: object): Promise<string> {
  const said = await queryElasticsearch(store().runAsClient, request, body);
  assert.match(said, /\n20[01]$/, request);
  return said.slice(0, -4);
}

const {
  kept: backupFixture,
  restored: restore,
  takeBackup,
} = registerStoreBackupTests(store, {
  insertData: async () => {
    const mappings = { properties: { n: { type: "long" }, code: { type: "keyword" }, lines: { type: "nested" } } };
    const aliases = { few: { filter: { term: { n: 3 } } } };
    await requestOk("PUT /orders", { settings: { number_of_shards: 3 }, mappings, aliases });
    const line = `{"index":{"_id":"&"}}\\n{"n":&,"code":1.10,"words":"Zoë","lines":[{"price":&.25}]}`;
    const url =
      "$ELASTICSEARCH_USER:$ELASTICSEARCH_PASSWORD@$ELASTICSEARCH_HOST:$ELASTICSEARCH_PORT/orders/_bulk?filter_path=errors";
    assert.equal(
      await store().runAsClient(`seq 3000 | sed 's/.*/${line}/' | curl -s --json @- "${url}"`),
      '{"errors":false}',
    );
    await requestOk("PUT /orders/_doc/routed?routing=there&version=77&version_type=external", { n: 0 });
    await requestOk("PUT /archive/_doc/1", { n: -1 });
    await requestOk("PUT /archive/_settings", { "index.blocks.read_only": true, "index.default_pipeline": "gone" });
    await requestOk("PUT /none");
    await requestOk("PUT /_index_template/others", { index_patterns: "*-orders", template: { aliases } });
  },
  modifyData: async () => {
    for (const path of ["/orders/_doc/7", "/none"]) await requestOk(`DELETE ${path}`);
    await requestOk("PUT /later/_doc/1", { n: -2 });
  },
  readAllData: async () => {
    await requestOk("POST /_refresh");
    const all = { size: 5000, version: true, sort: { n: { unmapped_type: "long" } }, docvalue_fields: ["code"] };
    const indices = await requestOk("GET /*?filter_path=-**.uuid,-**.creation_date");
    return JSON.stringify([indices, JSON.parse(await requestOk("POST /_search?filter_path=hits", all))], undefined, 1);
  },
  verifyAndDeleteCopy: async (id) => {
    await requestOk(`GET /restored-${id}-orders/_doc/7`);
    for (const where of ["*", "few"]) assert.match(await requestOk(`GET /${where}/_count?q=n:3`), /"count":1,/);
    await requestOk(`PUT /restored-${id}-archive/_alias/in-service`);
    const dump = assertDone(
      await backupFixture.restic(`dump ${parseBackupId(await takeBackup())} /elasticsearch.ndjson`),
    ).stdout;
    assert.deepEqual(dump.match(/(?<="name":"restored-\w+-)\w+/g), ["archive"]);
    for (const name of ["orders", "archive", "none"]) await requestOk(`DELETE /restored-${id}-${name}`);
  },
  expectedCounts: /^ +3001 documents +\w{16} +orders$/m,
  corruptingPatch: 's/b"".join(batch)/&.replace(b"1.10", b"1.1")/',
});

test("a backup reports indices that cannot be rebuilt from their documents, and a restore leaves them unchanged", async () => {
  await requestOk("PUT /partial", { mappings: { _source: { excludes: ["words"] } } });
  await requestOk("POST /none/_close");
  const said = await takeBackup();
  assert.match(said, /WARNING: .*: none partial$/m);
  await restore(parseBackupId(said));
  await store().waitForWriter();
  await requestOk("GET /partial,none");
  await requestOk("POST /orders/_close");
  await assert.rejects(restore(parseBackupId(said)), /would replace orders[^]*Nothing was changed/);
});
