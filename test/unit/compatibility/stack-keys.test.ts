import { test } from "node:test";
import { listSchemaKeys } from "../../../core/config/schema/introspect.ts";
import { stackFileSchema } from "../../../core/config/schema/stackFile.ts";
import { assertStillHas } from "./released.ts";

test("the stack file accepts every released key", () => {
  const keys = listSchemaKeys(stackFileSchema).map(({ key }) => key);
  assertStillHas("stack-keys", keys);
});
