import assert from "node:assert/strict";
import { test } from "node:test";
import { deriveUserNameFromPassword } from "../../../core/tiers/store/store.ts";
import { queryElasticsearch } from "../../support/vendor-packages/queries.ts";
import { ELASTICSEARCH_8, VERSIONS } from "../../support/vendor-packages/repository.ts";
import { storeFaults } from "../harness/store-faults.ts";
import { TEST_SECRETS } from "../harness/stores.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

/** `downAfter` is long because three Elasticsearch nodes start on two cores. */
const { store, upgrade, testMaintenance } = setUpVendorStore("elasticsearch", {
  version: ELASTICSEARCH_8,
  downAfter: 10_000,
});
const sendRequest = (request: string, body?: object, version?: number) =>
  queryElasticsearch(store().runAsClient, request, body, version);
const hasTestDocument = async (version?: number) =>
  (await sendRequest("GET /things/_search?q=is:kept", undefined, version)).includes('"_id":"first"');
const warnings = async () =>
  (await Promise.all(store().servers.map((each) => each.output("/opt/ha-cluster/store-warnings.sh")))).join("");

test("an upgrade to 9 from an older 8.x, or from a later release of 8.19, is refused without changes", async () => {
  const [good, server] = [store().keys, store().servers[0]!];
  const inspect = () => server.output("systemctl show -p MainPID elasticsearch; cat /etc/ha-cluster/packages");
  const before = await inspect();
  const jar = `/usr/share/elasticsearch/lib/elasticsearch-${ELASTICSEARCH_8}.jar`;
  const status = "/var/lib/dpkg/status";
  for (const [path, replacement, cause] of [
    [
      status,
      `sed 's/^Version: ${ELASTICSEARCH_8}$/Version: 8.18.8/' ${status}.real >${status}`,
      /from 8\.18\.8 .* 8\.19/,
    ],
    [
      jar,
      `python3 -c 'import zipfile; zipfile.ZipFile("${jar}", "w").writestr("transport/upper_bounds/8.19.csv", "later,8841999")'`,
      /released earlier/,
    ],
  ] as const) {
    await server.output(`mv ${path} ${path}.real && ${replacement}`);
    store().keys = { ...good, version: VERSIONS.elasticsearch[0] };
    const { stderr } = await store().push(0);
    store().keys = good;
    await server.output(`mv ${path}.real ${path}`);
    assert.match(stderr, /refused, nothing was touched/);
    assert.match(stderr, cause);
  }
  assert.equal(await inspect(), before);
});

test("a rolling upgrade from 8.19 to 9 keeps the data and loses no write, and a downgrade is refused", async (t) => {
  await store().waitForWriter();
  assert.match(await sendRequest("PUT /older/_doc/1?refresh=true", { is: "kept" }), /201$/);
  await upgrade(t, VERSIONS.elasticsearch[0]);
  await store().waitForWriter();
  assert.match(await sendRequest("GET /_cat/nodes?h=version"), /^(9\.\S+\n){3}\n200$/);
  assert.match(await sendRequest("GET /_cluster/health?wait_for_status=green"), /200$/);
  assert.match(await sendRequest("GET /older/_count?q=is:kept"), /"count":1,/);
  const good = store().keys;
  store().keys = { ...good, version: ELASTICSEARCH_8 };
  const { stderr } = await store().push(0);
  store().keys = good;
  assert.match(stderr, /refused, nothing was touched/);
  assert.match(stderr, /Cannot downgrade/);
});

test("the application can access only indices, anonymous clients are rejected, and the heap is at most half of the memory", async () => {
  await store().waitForWriter();
  assert.match(
    await sendRequest("PUT /things/_doc/first?refresh=true&wait_for_active_shards=2", { is: "kept" }),
    /201$/,
  );
  assert.ok(await hasTestDocument());
  assert.match(
    await sendRequest("PUT /_cluster/settings", { persistent: { "cluster.blocks.read_only": true } }),
    /403$/,
  );
  assert.match(await sendRequest("POST /_cluster/voting_config_exclusions?node_names=nobody"), /403$/);
  for (const path of ["things/_search", "_cat/indices", "_cluster/state"])
    assert.match(await store().runAsClient(`curl -s $ELASTICSEARCH_HOST:9200/${path}`), /"status":401/);
  const heaps = (await sendRequest("GET /_cat/nodes?h=heap.max&bytes=mb")).split(/\s+/).slice(0, -1).map(Number);
  assert.deepEqual(
    heaps.map((each) => each <= 512),
    [true, true, true],
  );
  const knock = `echo | timeout 5 openssl s_client -tls1_2 -connect ${store().address(1)}:9300 2>&1 || :`;
  assert.match(
    await store().servers[0]!.output(knock),
    /alert (bad certificate|certificate required|handshake failure)/,
  );
});

test("the servers' own user cannot log in through the VIP, even on a connection that the application has opened", async () => {
  const password = TEST_SECRETS.storePassword("elasticsearch", "peers");
  const peer = `${deriveUserNameFromPassword(password).replace("app", "peer")}:${password}`;
  const request = (login: string, host: string) =>
    `-s -o /dev/null -w '%{http_code} %{num_connects},' -u ${login} ${host}:9200/_cat/nodes`;
  const requests = [
    request("$ELASTICSEARCH_USER:$ELASTICSEARCH_PASSWORD", "$ELASTICSEARCH_HOST"),
    request(peer, "$ELASTICSEARCH_HOST"),
    request(peer, store().address(0)),
  ];
  assert.equal(await store().runAsClient(`curl ${requests.join(" --next ")}`), "200 1,403 0,200 1,");
});

test("a manual change to the application's account is detected, and a push reverts it", async () => {
  await store().assertAccountRepaired(
    ["users", "users_roles", "roles.yml"].map(
      (file) => (server) => server.output(`sed -i s/^app/other/ /run/elasticsearch/${file}`),
    ),
  );
  assert.ok(await hasTestDocument());
});

test("an index without a replica causes a warning, and its server refuses to stop", async () => {
  assert.doesNotMatch(await warnings(), /index/);
  assert.match(await sendRequest("PUT /lonely", { settings: { number_of_replicas: 0 } }), /200$/);
  assert.match(await warnings(), /the index lonely has only one copy of a shard => set its number_of_replicas to 1/);
  const holder = await sendRequest("GET /_cat/shards/lonely?h=ip");
  const server = store().servers.find((_, at) => holder.includes(store().address(at)))!;
  assert.match((await server.run("/opt/ha-cluster/farewell.sh store")).stderr, /lonely: the index has no replica/);
  assert.match(await sendRequest("DELETE /lonely"), /200$/);
});

test("a rollback keeps a newer version that has already started, and a later downgrade is refused", async () => {
  const [good, server] = [store().keys, store().servers[2]!];
  const kind = "/opt/ha-cluster/kind-elasticsearch.sh";
  await server.output(`echo 'elasticsearch_apply_cluster_settings() { [ -n "$ROLLING_BACK" ]; }' >>${kind}`);
  store().keys = { ...good, version: VERSIONS.elasticsearch[1] };
  assert.match((await store().push(2)).stderr, /The previous files were restored and applied/);
  await server.output(`sed -i '$d' ${kind}`);
  assert.equal(await server.output("dpkg-query -W -f='${Version}' elasticsearch"), VERSIONS.elasticsearch[1]);
  store().keys = { ...good, downAfter: 9000 };
  assert.match(
    (await store().push(2)).stderr,
    /older versions cannot read its data\. Set stores.elasticsearch.version/,
  );
  store().keys = good;
});

testMaintenance(hasTestDocument);

/** In a two-node cluster the master is always a voter, and may be the only one. */
async function findMaster(): Promise<number> {
  await store().waitForWriter();
  return Number((await sendRequest("GET /_cat/master?h=ip")).includes(store().address(1)));
}

storeFaults(store, "the master", findMaster).testTwoDatacenters(hasTestDocument);
