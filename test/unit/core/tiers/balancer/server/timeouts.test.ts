import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";

function parseLongestTimeouts(...lines: string[]): string {
  const script = `. ${join(ROOT, "core/tiers/balancer/server/timeouts.sh")}; longest_timeouts`;
  return spawnSync("sh", ["-c", script], { input: lines.join("\n"), encoding: "utf8" }).stdout;
}

test("the longest timeouts of a handwritten haproxy.cfg are parsed in every time unit and from legacy keywords", () => {
  assert.equal(
    parseLongestTimeouts("timeout client 50000", "  timeout server 5m # reports", "timeout server 30s"),
    "server 300\ntunnel 50\n",
  );
  assert.equal(
    parseLongestTimeouts("timeout client 1d", "timeout server 2h", "timeout tunnel 3h"),
    "server 7200\ntunnel 10800\n",
  );
  assert.equal(parseLongestTimeouts("clitimeout 90000", "srvtimeout 120s"), "server 120\ntunnel 90\n");
  assert.equal(parseLongestTimeouts("frontend web", "timeout client 900000us"), "server 0\ntunnel 0\n");
});
