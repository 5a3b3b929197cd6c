import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { EFFECTS } from "../../../../core/diff/effects";
import { renderEffectTable } from "../../../../core/diff/effectTable";
import { listSchemaKeys } from "../../../../core/config/schema/introspect";
import { stackFileSchema } from "../../../../core/config/schema/stackFile";
import { ROOT } from "../../../../clients/lab/paths";

test("EFFECTS has exactly one entry for each stack file key", () => {
  const keys = listSchemaKeys(stackFileSchema).map(({ key }) => key);
  assert.deepEqual(Object.keys(EFFECTS).sort(), keys.sort());
});

test("the table in docs/effects.md matches the code", () => {
  const text = readFileSync(join(ROOT, "docs", "effects.md"), "utf8");
  assert.ok(text.includes(renderEffectTable()), `the table is:\n${renderEffectTable()}`);
});
