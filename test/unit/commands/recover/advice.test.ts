import assert from "node:assert/strict";
import { test } from "node:test";
import type { DeployedCluster } from "../../../../clients/pulumi/deployed.ts";
import { adviseAfterRecovery } from "../../../../commands/recover/advice.ts";
import { createDeployedCluster } from "../verify/fixtures/cluster.ts";

const CLUSTER = createDeployedCluster();

/** Returns the advised commands. Servers are ACTIVE unless `statuses` lists them. */
async function advise(cluster: DeployedCluster, statuses: Record<string, string | undefined> = {}): Promise<string[]> {
  const advice = await adviseAfterRecovery("dev", cluster, (_, name) =>
    Promise.resolve(name in statuses ? statuses[name] : "ACTIVE"),
  );
  return advice.match(/(?<=: ).*/g) ?? [];
}

test("advises verify --repair if every server is deployed", async () => {
  assert.deepEqual(await advise(CLUSTER), ["ha-cluster verify --repair --stack dev"]);
});

test("advises starting stopped servers, and pulumi up --refresh for deleted ones", async () => {
  assert.deepEqual(await advise(CLUSTER, { "dev-db-dc1": undefined, "dev-db-dc2": "SHUTOFF" }), [
    "openstack server start dev-db-dc2",
    "pulumi up --refresh --stack dev",
  ]);
});

test("advises pulumi up after a failed run, or if a database was never configured", async () => {
  const last = { number: 2, by: { who: "ann@admin1", at: "2026-01-01" }, ended: false };
  assert.deepEqual(await advise({ ...CLUSTER, last }), ["pulumi up --stack dev"]);
  const machines = CLUSTER.machines.map((machine) =>
    machine.id === "db-dc1" ? { ...machine, commands: {} } : machine,
  );
  assert.deepEqual(await advise({ ...CLUSTER, machines }), ["pulumi up --stack dev"]);
});

test("does not take an unreachable cloud for deleted servers", async () => {
  const advice = await adviseAfterRecovery("dev", CLUSTER, () => Promise.reject(new Error("no route")));
  assert.match(advice, /verify --repair/);
});

test("advises replace for wiped dedicated hosts, which verify --repair cannot log in to", async () => {
  const machines = CLUSTER.machines.map((machine) => ({ ...machine, isDedicatedHost: true as const }));
  assert.equal((await advise({ ...CLUSTER, machines }))[0], "ha-cluster replace HOST --stack dev");
});
