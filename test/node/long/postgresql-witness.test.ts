import assert from "node:assert/strict";
import { test } from "node:test";
import { AT_RISK, WITH_WITNESS } from "../../support/specs";
import { Postgres } from "../harness/postgresql";
import { DATABASES, WITNESS, witnessCases } from "../witness-cases";

const { cluster, on, powerOff, powerOn, keepsWrites, push } = witnessCases(
  "postgresql",
  (site) => new Postgres(site, "postgresql", {}, WITH_WITNESS),
);

test("no write is lost when all servers lose power and the writer stays down", async (t) => {
  const away = await cluster().writer();
  await keepsWrites(t, async () => {
    powerOff(away, 1 - away, WITNESS);
    await powerOn(1 - away, WITNESS);
  });
  await powerOn(away);
  await cluster().writer();
});

test("while the witness is down, a database refuses to stop until the witness is removed from the stack file", async (t) => {
  const farewell = "/opt/ha-cluster/farewell.sh database";
  await keepsWrites(t, async () => {
    powerOff(WITNESS);
    assert.match((await cluster().servers[0]!.run(farewell)).stderr, /the remaining members would have no quorum/);
    cluster().rest = AT_RISK;
    await push(DATABASES);
    await on(0, farewell);
    await cluster().writer([1]);
  });
});
