import assert from "node:assert/strict";
import { test } from "node:test";
import { WITH_QUORUM_RISK, WITH_WITNESS } from "../../support/specs.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { DATABASES, WITNESS, registerWitnessTests } from "./cases.ts";

const { cluster, on, powerOff, powerOn, keepsWrites, push } = registerWitnessTests(
  "postgresql",
  (site) => new PostgresCluster(site, "postgresql", { leaderTtl: 8 }, WITH_WITNESS),
);

test("no write is lost when all servers lose power and the writer stays down", async (t) => {
  const away = await cluster().waitForWriter();
  await keepsWrites(t, async () => {
    powerOff(away, 1 - away, WITNESS);
    await powerOn(1 - away, WITNESS);
  });
  await powerOn(away);
  await cluster().waitForWriter();
});

test("while the witness is down, a database refuses to stop until the witness is removed from the stack file", async (t) => {
  const decommissionCommand = "/opt/ha-cluster/farewell.sh database";
  await keepsWrites(t, async () => {
    powerOff(WITNESS);
    assert.match(
      (await cluster().servers[0]!.run(decommissionCommand)).stderr,
      /the remaining members would have no quorum/,
    );
    cluster().otherKeys = WITH_QUORUM_RISK;
    await push(DATABASES);
    await on(0, decommissionCommand);
    await cluster().waitForWriter([1]);
  });
});
