import assert from "node:assert/strict";
import { test } from "node:test";
import { parseServerUpdateStatus } from "../../../../commands/patch/facts.ts";
import { formatPatchPlan, type PlannedPatch } from "../../../../commands/patch/formatPlan.ts";

const STATUS_WITH_UPDATES = `waiting up to 240 s for a lock: Could not get lock
boot 5d3f
half man-db half-configured
update libssl3 3.0.11-1 3.0.14-1 security
update linux-image-6.1.0-22-amd64 - 6.1.94-1 security
update tzdata 2024a 2024b other
held haproxy 2.6.12-1 2.6.13-1 loadBalancers.packages.haproxy
held php 1 2 apt keeps it back: apt-get install php says why
stale own haproxy libssl.so.3
stale own haproxy libcrypto.so.3
stale other cron libc.so.6
reboot kernel 6.1.0-21-amd64 runs, 6.1.0-22-amd64 is installed
reboot run on files that were replaced: cron
end
`;

const STATUS_UP_TO_DATE = "boot 5d3f\nend\n";

test("parses a server's patch status, and rejects truncated output", () => {
  const facts = parseServerUpdateStatus(STATUS_WITH_UPDATES);
  assert.deepEqual(facts.updates[1], { name: "linux-image-6.1.0-22-amd64", to: "6.1.94-1", security: true });
  assert.deepEqual([facts.boot, facts.partlyInstalled, facts.daemonsNeedingRestart], ["5d3f", ["man-db"], ["haproxy"]]);
  assert.equal(facts.heldPackages[1]!.why, "apt keeps it back: apt-get install php says why");
  assert.throws(() => parseServerUpdateStatus(STATUS_WITH_UPDATES.replace(/end\n$/, "")), /truncated/);
});

test("the plan names each update, each held package and each reason for a reboot", () => {
  const facts = parseServerUpdateStatus(STATUS_WITH_UPDATES);
  const plan = formatPatchPlan([{ name: "lb1", id: "lb-dc1", role: "load-balancer", facts }], "lb1", "needed", false);
  for (const fact of ["3.0.14-1", "2024b", "man-db", "loadBalancers.packages.haproxy", "6.1.0-21-amd64"])
    assert.ok(plan.includes(fact), fact);
});

test("warns about a failed apt source, even if the server needs nothing", () => {
  const facts = parseServerUpdateStatus(`unavailable http://deb.example/ bookworm-backports\n${STATUS_UP_TO_DATE}`);
  const server = { name: "dev-lb-dc1", role: "load-balancer", facts } as PlannedPatch;
  assert.match(
    formatPatchPlan([server], undefined, "needed", false),
    /warning: no updates from \S+ bookworm-backports/,
  );
});

test("says that patching a group's only server takes its application down", () => {
  const facts = parseServerUpdateStatus(STATUS_WITH_UPDATES);
  const server = { name: "dev-app-dc1-1", id: "app-dc1-1", role: "app-server" as const, facts, isOnlyServer: true };
  assert.match(formatPatchPlan([server], undefined, "needed", false), /Impact on clients: dev-app-dc1-1 is .* DOWN/);
});
