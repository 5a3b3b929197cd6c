import assert from "node:assert/strict";
import { test } from "node:test";
import { FEATURES_BY_RELEASE } from "../../../../core/plan/releases";

test("cloud servers may run Debian 13, because its daemons support every feature of Debian 12's", () => {
  const [older, newer] = [FEATURES_BY_RELEASE["debian-12"], FEATURES_BY_RELEASE["debian-13"]];
  for (const daemon of ["keepalived", "haproxy"] as const) {
    assert.notEqual(newer[daemon].version, older[daemon].version);
    assert.deepEqual({ ...newer[daemon], version: older[daemon].version }, older[daemon]);
  }
});
