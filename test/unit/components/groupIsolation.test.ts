import assert from "node:assert/strict";
import { before, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { GroupIsolation } from "../../../components/groupIsolation.ts";
import type { PlannedAppServer } from "../../../core/plan/plan.ts";

const RELEASES = { web: "shop", queue: "shop", api: "api" };

before(() => pulumi.runtime.setMocks({ newResource: () => ({ id: "", state: {} }), call: () => ({}) }));

/**
 * Simulates Pulumi updating two servers of each group, and lists the servers updated before it reports a failure.
 *
 * @param failures the name of the resource that fails during a server's update, by server ID
 */
async function rollOut(failures: Record<string, string>): Promise<string[]> {
  const isolation = new GroupIsolation("cluster");
  const updates = new Map<pulumi.Resource, Promise<void>>();
  const updated: string[] = [];
  return new Promise((report) => {
    const update = async (id: string, prerequisites: unknown[]): Promise<void> => {
      await Promise.all(prerequisites);
      await new Promise((resolve) => setTimeout(resolve, id.startsWith("api") ? 1 : 10));
      if (failures[id] === undefined) return void updated.push(id);
      await isolation.delayFailure(failures[id]);
      report([...updated]);
      await new Promise(() => undefined);
    };
    for (const number of [1, 2])
      for (const [group, release] of Object.entries(RELEASES)) {
        const node = { id: `${group}-${number}`, group, release } as PlannedAppServer;
        isolation.declareServer(node, [...updates.keys()].slice(-1), (dependencies, turn) => {
          const finished = update(node.id, [turn, ...dependencies.map((each) => updates.get(each))]);
          const done = {
            urn: { apply: (callback: () => void) => finished.then(callback) },
          } as unknown as pulumi.Resource;
          updates.set(done, finished);
          return { done };
        });
      }
  });
}

test("a failure skips the groups with the same release, and is reported after the other groups", async () => {
  assert.deepEqual(await rollOut({ "web-1": "web-1-config" }), ["api-1", "api-2"]);
  assert.deepEqual(await rollOut({ "api-1": "api-1-release" }), ["web-1", "queue-1", "web-2", "queue-2"]);
});

test("servers keep their rollout order across groups", async () => {
  assert.deepEqual(await rollOut({ "api-2": "api-2-config" }), ["web-1", "queue-1", "api-1", "web-2", "queue-2"]);
});

test("two failed groups do not wait for each other", async () => {
  assert.deepEqual(await rollOut({ "web-1": "web-1-config", "api-2": "api-2-secrets" }), ["api-1"]);
});

test("the failure of any other resource is reported at once", async () => {
  assert.deepEqual(await rollOut({ "web-1": "db-dc1-config" }), []);
});
