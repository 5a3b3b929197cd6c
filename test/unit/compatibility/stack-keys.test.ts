import { test } from "node:test";
import { listSchemaKeys } from "../../../core/config/schema/introspect";
import { stackFileSchema } from "../../../core/config/schema/stackFile";
import { assertStillHas } from "./released";

test("the stack file accepts every released key", () => {
  const keys = listSchemaKeys(stackFileSchema).map(({ key }) => key);
  assertStillHas("stack-keys", keys);
});
