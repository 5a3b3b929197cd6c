import assert from "node:assert/strict";
import { test } from "node:test";
import { Nova } from "../../clients/openstack/nova.ts";
import { until } from "../../clients/process/poll.ts";
import { listNovaServers } from "./harness/deployedResources.ts";
import { cluster, lab } from "./harness/support.ts";

test("Galera restarts automatically after a clean shutdown of all nodes", async () => {
  const nova = new Nova(await lab.openSession());
  const databases = (await listNovaServers()).filter(({ name }) => cluster.databases.includes(name));
  for (const { id, name } of databases) {
    await nova.stop(id);
    await until(
      `${name} to be off`,
      () => nova.status(id),
      (status) => status === "SHUTOFF",
      { seconds: 60 },
    );
  }
  for (const { id } of databases) await nova.start(id);
  await until(
    "a row to be written and read again",
    () => cluster.writeAndReadAcrossDatacenters("return").then(Boolean, () => false),
    Boolean,
    { seconds: 180, intervalMs: 1000 },
  );
});

// The machine tests cover Debian 12, whose MariaDB sets provider options differently.
test("the restarted nodes have applied their run-time Galera options", async () => {
  for (const name of cluster.databases) {
    await until(
      `MariaDB to start on ${name}`,
      () => lab.ssh(name, "systemctl is-active mariadb"),
      ({ code }) => code === 0,
      { seconds: 180 },
    );
    assert.match(
      await lab.sshOrThrow(name, "mariadb -Ne 'SELECT @@wsrep_provider_options'"),
      /join_retrans_period = PT0\.1S/,
    );
  }
});
