import assert from "node:assert/strict";
import { test } from "node:test";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { queryElasticsearch } from "../../support/vendor-packages/queries.ts";
import { ELASTICSEARCH_8, VERSIONS } from "../../support/vendor-packages/repository.ts";
import { registerStoreBackupTests } from "./cases.ts";
import { parseBackupId } from "../backups/backupSite.ts";
import { assertDone } from "../harness/databases.ts";
import { ALL_SERVERS } from "../harness/stores.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

/** The first backup is taken and test-restored on 8.19. The later tests restore it on 9. */
const { store } = setUpVendorStore("elasticsearch", { version: ELASTICSEARCH_8, downAfter: 10_000 });

async function requestOk(request: string, body?: object): Promise<string> {
  const said = await queryElasticsearch(store().runAsClient, request, body);
  assert.match(said, /\n20[01]$/, request);
  return said.slice(0, -4);
}

const buildVector = (seed: number, length: number) => Array.from({ length }, (_, at) => Math.sin(seed * 1000 + at + 1));

async function insertVectors(index: string, settings: object = {}): Promise<void> {
  // Documents from before a vector field was mapped are stored as they were sent.
  await requestOk(`PUT /${index}`, { settings });
  await store().runAsClient(
    `curl -fsS --json '{"n":5000,"price":1.10,"dense":null}' $ELASTICSEARCH_USER:$ELASTICSEARCH_PASSWORD@$ELASTICSEARCH_HOST:$ELASTICSEARCH_PORT/${index}/_doc/early`,
  );
  const dense = { type: "dense_vector", dims: 384 };
  const parts = { type: "nested", properties: { dense: { ...dense, dims: 3 } } };
  await requestOk(`PUT /${index}/_mapping`, { properties: { dense, sparse: { type: "sparse_vector" }, parts } });
  for (let n = 5001; n <= 5010; n++)
    await requestOk(`PUT /${index}/_doc/${n}?refresh=true`, {
      n,
      dense: buildVector(n, 384),
      sparse: { word: n / 7 },
      parts: [{ dense: buildVector(n, 3) }, { title: "no vector" }],
    });
}

async function readAllData(): Promise<string> {
  await requestOk("POST /_refresh");
  const all = { size: 5000, version: true, sort: { n: { unmapped_type: "long" } }, docvalue_fields: ["code"] };
  const indices = await requestOk("GET /*?filter_path=-**.uuid,-**.creation_date,-**.index.version,-**.index.mapping");
  return JSON.stringify([indices, JSON.parse(await requestOk("POST /_search?filter_path=hits", all))], undefined, 1);
}

function testUpgrade(): void {
  test("an upgrade to 9 keeps all data", async () => {
    const before = await readAllData();
    store().keys = { ...store().keys, version: VERSIONS.elasticsearch[0] };
    for (const at of ALL_SERVERS) {
      assertDone(await store().push(at));
      await store().servers[at]!.output("systemctl stop 'ha-cluster-backup.*'");
    }
    await store().waitForWriter();
    assert.equal(await readAllData(), before);
  });
}

const {
  nodes,
  withCorruptingLoader,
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
    await insertVectors("vectors");
    await requestOk("PUT /_index_template/others", { index_patterns: "*-orders", template: { aliases } });
  },
  modifyData: async () => {
    for (const path of ["/orders/_doc/7", "/none"]) await requestOk(`DELETE ${path}`);
    await requestOk("PUT /later/_doc/1", { n: -2 });
  },
  readAllData,
  afterFirstBackup: testUpgrade,
  verifyAndDeleteCopy: async (id) => {
    await requestOk(`GET /restored-${id}-orders/_doc/7`);
    for (const where of ["*", "few"]) assert.match(await requestOk(`GET /${where}/_count?q=n:3`), /"count":1,/);
    await requestOk(`PUT /restored-${id}-archive/_alias/in-service`);
    const dump = assertDone(
      await backupFixture.restic(`dump ${parseBackupId(await takeBackup())} /elasticsearch.ndjson`),
    ).stdout;
    assert.deepEqual(dump.match(/(?<="name":"restored-\w+-)\w+/g), ["archive"]);
    for (const name of ["orders", "archive", "none", "vectors"]) await requestOk(`DELETE /restored-${id}-${name}`);
  },
  expectedCounts: /^ +3001 documents +\w{16} +orders$/m,
  corruptingPatch: 's/b"".join(batch)/&.replace(b"1.10", b"1.1")/',
});

test("a backup has the vectors that 9 leaves out of _source, and a restore notices if they are lost", async () => {
  const indices = { embeddings: {}, vectordb: { "index.mode": "vectordb_document" } };
  for (const [index, settings] of Object.entries(indices)) await insertVectors(index, settings);
  const id = parseBackupId(await takeBackup());
  for (const index of Object.keys(indices)) await requestOk(`DELETE /${index}`);
  await assert.rejects(
    withCorruptingLoader(
      async () => runBackupCommand(requireNodeWithRole("writer", await nodes()), `beside ${id}`),
      String.raw`s/b"".join(batch)/re.sub(rb"(dense.:)\\[.*?]", rb"\\1null", &)/`,
    ),
    /embeddings differs from the backup/,
  );
  await restore(id);
  await store().waitForWriter();
  for (const index of Object.keys(indices)) {
    const knn = { field: "dense", query_vector: buildVector(5007, 384), k: 1 };
    assert.doesNotMatch(await requestOk(`POST /${index}/_search`, { knn }), /dense/);
    const found = await requestOk(`POST /${index}/_search`, { knn, _source: { exclude_vectors: false } });
    type Source = { dense: number[]; sparse: { word: number }; parts: { dense: number[] }[] };
    const { dense, sparse, parts } = (JSON.parse(found) as { hits: { hits: { _source: Source }[] } }).hits.hits[0]!
      ._source;
    const restored = [...dense, ...parts[0]!.dense, sparse.word];
    // Elasticsearch stores sparse vectors, and all those of a vectordb_document index, with about 8 bits of precision.
    for (const [at, value] of [...knn.query_vector, ...buildVector(5007, 3), 5007 / 7].entries())
      assert.ok(Math.abs(restored[at]! / value - 1) < 0.02, `${index}: ${restored[at]} instead of ${value}`);
    await requestOk(`DELETE /${index}`);
  }
});

test("a restore brings back templates and pipelines, and leaves a live data stream unchanged", async () => {
  const definitions = {
    "_ingest/pipeline/tidy": { description: "Zoë", processors: [] },
    "_template/legacy": { index_patterns: ["old"], settings: { number_of_shards: 2 } },
    "_component_template/counted": { template: { mappings: { properties: { n: { type: "long" } } } } },
    "_index_template/events": { index_patterns: ["events"], composed_of: ["counted"], data_stream: {}, priority: 7 },
  };
  const paths = Object.keys(definitions);
  const read = () => Promise.all(paths.map((path) => requestOk(`GET /${path}?filter_path=-**.*_date_millis`)));
  for (const [path, body] of Object.entries(definitions)) await requestOk(`PUT /${path}`, body);
  await requestOk("POST /events/_doc", { "@timestamp": 1, n: 1 });
  const [before, id] = [await read(), parseBackupId(await takeBackup())];
  await requestOk("POST /events/_doc?refresh=true", { "@timestamp": 2, n: 2 });
  await requestOk(`PUT /${paths[2]}`, { template: {} });
  for (const path of paths.slice(0, 2)) await requestOk(`DELETE /${path}`);
  // The scratch instance lacks the stream, like a cluster that has lost it.
  const checked = await runBackupCommand(requireNodeWithRole("taker", await nodes()), `check ${id}`);
  assert.match(checked, /^ +1 documents +\w{16} +ds-events-/m);
  assert.doesNotMatch((await restore(id)) + checked, /WARNING/);
  await store().waitForWriter();
  assert.deepEqual(await read(), before);
  assert.match(await requestOk("GET /events,ds-*/_count?expand_wildcards=all"), /"count":2,/);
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
