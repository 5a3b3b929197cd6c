import assert from "node:assert/strict";
import { test } from "node:test";
import { queryElasticsearch } from "../../support/vendor-packages/queries.ts";
import { storeFaults } from "../harness/store-faults.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store } = setUpVendorStore("elasticsearch", { version: undefined, downAfter: 15_000 });

test("a new cluster runs Elasticsearch 9 by default", async () => {
  await store().waitForWriter();
  assert.match(await queryElasticsearch(store().runAsClient, "GET /_cat/nodes?h=version"), /^(9\.\S+\n){3}\n200$/);
});

storeFaults(store, "the active Elasticsearch node", () => store().waitForWriter()).testSingleFault("loses its power");
