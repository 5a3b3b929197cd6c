import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveDrainTargetServer } from "../../../../commands/server/findServer.ts";
import { createDeployedCluster } from "../verify/fixtures/cluster.ts";

const CLUSTER = createDeployedCluster();
const HAPROXY_SERVERS = ["dev-app-dc1-1", "dev-db-dc1", "legacy"];

test("finds a server by hostname or ID, and an unmanaged server by its HAProxy name", () => {
  for (const name of ["dev-app-dc1-1", "app-dc1-1"])
    assert.deepEqual(resolveDrainTargetServer(name, CLUSTER, HAPROXY_SERVERS), {
      server: "dev-app-dc1-1",
      machine: "server-app-dc1-1",
    });
  assert.deepEqual(resolveDrainTargetServer("db-dc1", CLUSTER, HAPROXY_SERVERS), {
    server: "dev-db-dc1",
    machine: "server-db-dc1",
  });
  assert.deepEqual(resolveDrainTargetServer("legacy", CLUSTER, HAPROXY_SERVERS), { server: "legacy", machine: "-" });
});

test("suggests an alternative to draining a load balancer, and similar names for an unknown server", () => {
  assert.match(
    resolveDrainTargetServer("lb-dc1", CLUSTER, HAPROXY_SERVERS).undrainableHint!,
    /hands over its VIPs.*--only lb-dc1 --reboot/,
  );
  assert.throws(() => resolveDrainTargetServer("app-dc1-11", CLUSTER, HAPROXY_SERVERS), {
    message: "Unknown server app-dc1-11. Did you mean app-dc1-1? Available servers: dev-app-dc1-1, dev-db-dc1, legacy",
  });
  assert.throws(
    () => resolveDrainTargetServer("x", CLUSTER, HAPROXY_SERVERS),
    /^Error: Unknown server x\. Available servers: dev-app-dc1-1, dev-db-dc1, legacy$/,
  );
  assert.throws(() => resolveDrainTargetServer("app-dc2-1", CLUSTER, HAPROXY_SERVERS), /no service uses its group/);
});

test("databases that elect their writer cannot be drained, because the drained node might be elected", () => {
  const files = [{ ...CLUSTER.machines[0]!.files[0]!, path: "/etc/ha-cluster/postgresql" }];
  const machines = CLUSTER.machines.map((each) => (each.role === "database" ? { ...each, files } : each));
  assert.match(
    resolveDrainTargetServer("db-dc1", { machines }, HAPROXY_SERVERS).undrainableHint!,
    /elect their writer.*--only db-dc1/,
  );
});
