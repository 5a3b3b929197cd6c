import { test } from "node:test";
import { Nova } from "../../clients/openstack/nova";
import { until } from "../../clients/poll";
import { listNovaServers } from "./harness/deployedResources";
import { cluster, lab } from "./harness/support";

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
