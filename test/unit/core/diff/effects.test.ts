import assert from "node:assert/strict";
import { test } from "node:test";
import { STACK_KEY_EFFECTS } from "../../../../core/diff/effects.ts";
import { listSchemaKeys } from "../../../../core/config/schema/introspect.ts";
import { stackFileSchema } from "../../../../core/config/schema/stackFile.ts";

test("EFFECTS has exactly one entry for each stack file key", () => {
  const keys = listSchemaKeys(stackFileSchema).map(({ key }) => key);
  assert.deepEqual(Object.keys(STACK_KEY_EFFECTS).sort(), keys.sort());
});
