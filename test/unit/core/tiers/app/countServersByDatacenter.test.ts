import assert from "node:assert/strict";
import { test } from "node:test";
import { countServersByDatacenter } from "../../../../../core/tiers/app/countServersByDatacenter.ts";

test("a map lists the datacenters that get servers, or only those that get none", () => {
  const count = (value: number | Record<string, number>): string =>
    Object.values(countServersByDatacenter(value, ["dc1", "dc2", "dc3"])).join();
  assert.equal(count(2), "2,2,2");
  assert.equal(count({ dc2: 1 }), "0,1,0");
  assert.equal(count({ dc1: 2, dc3: 0 }), "2,0,0");
  assert.equal(count({ dc3: 0 }), "1,1,0");
  assert.equal(count({}), "0,0,0");
});
