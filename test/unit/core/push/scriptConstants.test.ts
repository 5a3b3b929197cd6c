import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { fillScriptConstants, HAPROXY_STATUS_AWK } from "../../../../core/push/scriptConstants.ts";

test("a script gets a constant as one word, without expansion", () => {
  const script = fillScriptConstants("printf '%s|' '@HAPROXY_STATUS_AWK@'");
  assert.equal(execFileSync("sh", ["-c", script], { encoding: "utf8" }), `${HAPROXY_STATUS_AWK}|`);
});

test("a misspelled constant never reaches a server", () => {
  assert.throws(() => fillScriptConstants("PORT='@NO_SUCH_PORT@'"), /NO_SUCH_PORT/);
});
