import assert from "node:assert/strict";
import { test } from "node:test";
import { DAEMON_FEATURES_BY_OS_RELEASE } from "../../../../../../core/tiers/balancer/plan/osReleases.ts";

test("cloud servers may run Debian 13, because its daemons support every feature of Debian 12's", () => {
  const [older, newer] = [DAEMON_FEATURES_BY_OS_RELEASE["debian-12"], DAEMON_FEATURES_BY_OS_RELEASE["debian-13"]];
  for (const daemon of ["keepalived", "haproxy"] as const) {
    assert.notEqual(newer[daemon].version, older[daemon].version);
    assert.deepEqual({ ...newer[daemon], version: older[daemon].version }, older[daemon]);
  }
});
