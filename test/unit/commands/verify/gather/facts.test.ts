import assert from "node:assert/strict";
import { test } from "node:test";
import { bundleFiles } from "../../../../../core/push/render/bundle.ts";
import { parseMachineFacts } from "../../../../../commands/verify/gather/facts.ts";
import { INSPECT_OUTPUT } from "../fixtures/inspectOutput.ts";
import { parseBundleFiles } from "../../../../../core/state/pushedFiles.ts";

const QUERY_TIMES = { before: 100, after: 101 };

test("parsing a bundle returns the files that it was built from", () => {
  const files = [
    { path: "/etc/a", mode: "0644" as const, text: "one\n\ntwo\n" },
    { path: "/etc/b", mode: "0600" as const, text: "no newline at the end" },
  ];
  assert.deepEqual(parseBundleFiles(bundleFiles(files), "config"), [
    { path: "/etc/a", mode: "644", owner: "root:root", text: "one\n\ntwo\n", part: "config" },
    { path: "/etc/b", mode: "600", owner: "root:root", text: "no newline at the end\n", part: "config" },
  ]);
});

test("parses each section of the inspection output", () => {
  const facts = parseMachineFacts("lb", INSPECT_OUTPUT, QUERY_TIMES);
  assert.deepEqual(facts.clock, { now: 5000.5, uptime: 1000.5 });
  assert.deepEqual(facts.files.get("/etc/haproxy/haproxy.cfg"), {
    state: "present",
    mode: "644",
    owner: "root:root",
    changed: 4100,
    isUnchanged: false,
    text: "global\n    daemon @here\n\n",
  });
  assert.deepEqual(facts.files.get("/etc/gone"), { state: "absent" });
  assert.deepEqual(facts.files.get("/etc/link"), { state: "other" });
  assert.equal(facts.units.get("haproxy.service")!.startedOrReloadedAt, 4099);
  assert.equal(facts.units.get("nftables.service")!.enabled, "disabled");
  assert.equal(facts.processStartTimes.get(700), 4098.25);
  assert.equal(facts.haproxyWorkerPid, 700);
  assert.equal(facts.droppedAdverts, 5);
  assert.deepEqual(facts.listeners, [
    { endpoint: "203.0.113.100:80", program: "haproxy" },
    { endpoint: "[2001:db8::1]:80", program: "haproxy" },
  ]);
  assert.deepEqual(facts.backends, [{ backend: "web", server: "app-1", status: "DOWN 1/2" }]);
  assert.deepEqual(facts.drained, [
    { server: "app-1", since: "2026-12-22T03:00:00Z", who: "ann@admin1", machine: "5f0c" },
  ]);
  assert.equal(facts.runtimeStatusFiles.get("maintenance"), "");
  assert.deepEqual([...facts.packages], [["haproxy", "2.6.12-1"]]);
  assert.deepEqual([...facts.updates], [["haproxy", "2.6.13-1"]]);
  assert.deepEqual(facts.packagesRequiringReboot, ["libc6", "linux-image-6.1.0-21-amd64"]);
  assert.ok(facts.clockSync.container);
});

test("rejects truncated inspection output", () => {
  assert.throws(() => parseMachineFacts("lb", INSPECT_OUTPUT.replace("@end\n", ""), QUERY_TIMES), /truncated/);
});
