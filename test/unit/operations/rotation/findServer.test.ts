import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveRotationTarget } from "../../../../operations/rotation/findServer";
import { deployed } from "../verify/fixtures/cluster";

const ALL = deployed();
const KNOWN = ["dev-app-dc1-1", "dev-db-dc1", "legacy"];

test("finds a server by hostname or ID, and an unmanaged server by its HAProxy name", () => {
  for (const name of ["dev-app-dc1-1", "app-dc1-1"])
    assert.deepEqual(resolveRotationTarget(name, ALL, KNOWN), { server: "dev-app-dc1-1", machine: "server-app-dc1-1" });
  assert.deepEqual(resolveRotationTarget("db-dc1", ALL, KNOWN), { server: "dev-db-dc1", machine: "server-db-dc1" });
  assert.deepEqual(resolveRotationTarget("legacy", ALL, KNOWN), { server: "legacy", machine: "-" });
});

test("suggests an alternative to draining a load balancer, and similar names for an unknown server", () => {
  assert.match(resolveRotationTarget("lb-dc1", ALL, KNOWN).instead!, /hands over its VIPs.*--only lb-dc1 --reboot/);
  assert.throws(() => resolveRotationTarget("app-dc1-11", ALL, KNOWN), {
    message: "Unknown server app-dc1-11. Did you mean app-dc1-1? Available servers: dev-app-dc1-1, dev-db-dc1, legacy",
  });
  assert.throws(
    () => resolveRotationTarget("x", ALL, KNOWN),
    /^Error: Unknown server x\. Available servers: dev-app-dc1-1, dev-db-dc1, legacy$/,
  );
  assert.throws(() => resolveRotationTarget("app-dc2-1", ALL, KNOWN), /no service uses its group/);
});

test("databases that elect their writer cannot be drained, because the drained node might be elected", () => {
  const files = [{ ...ALL.machines[0]!.files[0]!, path: "/etc/ha-cluster/postgresql" }];
  const machines = ALL.machines.map((each) => (each.role === "database" ? { ...each, files } : each));
  assert.match(resolveRotationTarget("db-dc1", { machines }, KNOWN).instead!, /elect their writer.*--only db-dc1/);
});
