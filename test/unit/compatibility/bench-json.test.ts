import assert from "node:assert/strict";
import { test } from "node:test";
import { toJson } from "../../../dev/bench/toJson.ts";

test("benchmark JSON keeps the released field names, at any depth", () => {
  const json = toJson({ up: [{ servers: 9, msPerResource: { min: 1 } }] });
  assert.deepEqual(JSON.parse(json), { up: [{ servers: 9, msPerResource: { min: 1 }, each: { min: 1 } }] });
});
