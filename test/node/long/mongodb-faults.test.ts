import assert from "node:assert/strict";
import { test } from "node:test";
import { lostWrites } from "../../witnesses/writes";
import { vendored } from "../harness/vendored";

const { store, survivesFaults } = vendored("mongodb");

survivesFaults("the writer", () => store().writer());

test("a client that asks for the writer's word alone loses writes, and they are counted", async (t) => {
  const writer = store().servers[await store().writer()]!;
  const careless = (script: string) => store().client(`export WRITE_CONCERN=1\n${script}`);
  const lost = await lostWrites(t, "mongodb", careless, async (writes) => {
    await writer.output(". /etc/ha-cluster/store; for each in $PEERS; do ip route add blackhole $each; done");
    for (let times = 0; times < 5; times++) await writes();
    await writer.output("ip route flush type blackhole");
    await store().writer();
  });
  assert.ok(lost > 0);
});
