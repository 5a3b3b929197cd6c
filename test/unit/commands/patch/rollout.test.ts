import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  needsPatching,
  REBOOT_POLICIES,
  type ServerUpdateStatus,
  type RebootPolicy,
} from "../../../../commands/patch/facts.ts";
import { selectServersByName, sortInPatchOrder, type PatchTarget } from "../../../../commands/patch/order.ts";
import {
  type PatchActions,
  type PatchTimeouts,
  type PatchOutcome,
  runPatchRollout,
} from "../../../../commands/patch/rollout.ts";
import type { PlannedPatch } from "../../../../commands/patch/formatPlan.ts";
import { fc } from "../../../support/randomCases.ts";

const UP_TO_DATE: ServerUpdateStatus = {
  boot: "first",
  updates: [],
  heldPackages: [],
  partlyInstalled: [],
  daemonsNeedingRestart: [],
  rebootReasons: [],
};
const UPDATE = { name: "libssl3", from: "1", to: "2", security: true };
const TIMEOUTS: PatchTimeouts = {
  ...{ afterConnectionLoss: 0, reboot: 0, clusterHealthy: 0 },
  serverHealthyByRole: { "load-balancer": 0, database: 0, witness: 1, store: 1, storage: 0, "app-server": 0, host: 0 },
};

function createPatchTargets(datacenters: number): PatchTarget[] {
  return Array.from({ length: datacenters }, (_, index) => index + 1).flatMap((dc) => [
    { name: `acme-lb-dc${dc}`, id: `lb-dc${dc}`, role: "load-balancer" as const },
    { name: `acme-db-dc${dc}`, id: `db-dc${dc}`, role: "database" as const },
    { name: `acme-app-dc${dc}-1`, id: `app-dc${dc}-1`, role: "app-server" as const },
  ]);
}

const planThreeDatacenters = (facts: Partial<ServerUpdateStatus> = { updates: [UPDATE] }): PlannedPatch[] =>
  createPatchTargets(3).map((server) => ({ ...server, facts: { ...UP_TO_DATE, ...facts } }));

/** A fake cluster that records which servers were patched. Every step succeeds by default. */
class FakeCluster {
  readonly log: string[] = [];
  active: string | undefined = "acme-lb-dc1";
  readonly boots = new Map<string, string>();
  readonly ended = new Map<string, number>();
  problems: string[] = [];
  on: (server: PlannedPatch) => Partial<{ code: number; stdout: string; stderr: string }> = () => ({});
  servingErrors = new Map<string, string>();

  readonly actions: PatchActions = {
    queryClusterHealth: () =>
      Promise.resolve({ problems: this.problems, ...(this.active === undefined ? {} : { active: this.active }) }),
    run: (server, when) => {
      this.log.push(`${server.id} ${when}`);
      return Promise.resolve({ code: 0, stdout: "", stderr: "", ...this.on(server) });
    },
    readBootIdAndExitCode: ({ name }) => {
      const ended = this.ended.get(name);
      return Promise.resolve({ boot: this.boots.get(name) ?? "first", ...(ended === undefined ? {} : { ended }) });
    },
    findHealthProblem: ({ name }) => Promise.resolve(this.servingErrors.get(name)),
    log: () => undefined,
  };

  async runRollout(
    planned: PlannedPatch[],
    when: RebootPolicy = "needed",
    signal = new AbortController().signal,
  ): Promise<PatchOutcome> {
    return runPatchRollout(planned, when, await this.actions.queryClusterHealth(), this.actions, signal, TIMEOUTS);
  }

  listPatchedIds(): string[] {
    return this.log.map((line) => line.split(" ")[0]!);
  }
}

describe("patch order", () => {
  test("patches the storage primary after the other storage servers, even if NFS moves during the run", async () => {
    const planned = ["storage-dc1", "storage-dc2", "storage-dc3"].map((id) => ({
      id,
      name: id,
      role: "storage" as const,
      facts: UP_TO_DATE,
    }));
    assert.equal(sortInPatchOrder(planned, undefined, "storage-dc2").at(-1)!.id, "storage-dc2");
    const fake = new FakeCluster();
    fake.actions.queryClusterHealth = () =>
      Promise.resolve({ problems: [], storagePrimary: fake.log.length === 0 ? "storage-dc1" : "storage-dc2" });
    await fake.runRollout(planned, "always");
    assert.deepEqual(fake.listPatchedIds(), ["storage-dc3", "storage-dc1", "storage-dc2"]);
  });

  test("patches load balancers (the active one last), then databases, then application servers, by datacenter", () => {
    const ids = sortInPatchOrder(createPatchTargets(3), "acme-lb-dc3").map(({ id }) => id);
    assert.deepEqual(ids, [
      ...["lb-dc2", "lb-dc1", "lb-dc3", "db-dc3", "db-dc2", "db-dc1"],
      ...["app-dc3-1", "app-dc2-1", "app-dc1-1"],
    ]);
  });

  test("however the VIPs move, patches each server once, role by role, and standby load balancers first", async () => {
    const balancers = ["acme-lb-dc1", "acme-lb-dc2", "acme-lb-dc3", undefined];
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 3 }).chain((count) => fc.shuffledSubarray(createPatchTargets(count))),
        fc.iterator(fc.constantFrom(...balancers), { minLength: Infinity }),
        async (some, masters) => {
          const fake = new FakeCluster();
          fake.on = ({ name, role, id }) => {
            const waiting = some.filter((each) => each.role === role && !fake.listPatchedIds().includes(each.id));
            if (role === "load-balancer" && waiting.length > 0) assert.notEqual(name, fake.active, id);
            fake.active = masters.next().value;
            return {};
          };
          const planned = some.map((server) => ({ ...server, facts: { ...UP_TO_DATE, updates: [UPDATE] } }));
          const outcome = await fake.runRollout(planned);
          assert.equal(outcome.stopped, undefined);
          assert.deepEqual([...fake.listPatchedIds()].sort(), some.map(({ id }) => id).sort());
          const ranks = fake.listPatchedIds().map((id) => ["lb", "db", "app"].indexOf(id.split("-")[0]!));
          assert.deepEqual(ranks, [...ranks].sort());
        },
      ),
    );
  });

  test("selects servers by name or ID, and reports an unknown one", () => {
    const ids = (only: string[]): unknown => {
      const some = selectServersByName(createPatchTargets(2), only);
      return typeof some === "string" ? some : some.map(({ id }) => id);
    };
    assert.deepEqual(ids(["lb-dc2", "acme-db-dc1"]), ["db-dc1", "lb-dc2"]);
    assert.match(ids(["lb-dc9"]) as string, /Unknown server lb-dc9\. Available servers: acme-lb-dc1, /);
  });
});

describe("deciding which servers need patching", () => {
  const reason = ["kernel 1 runs, 2 is installed"];
  for (const { what, facts, works } of [
    { what: "no updates", facts: {}, works: ["always"] },
    { what: "an update", facts: { updates: [UPDATE] }, works: ["needed", "always", "never"] },
    {
      what: "a partly installed package",
      facts: { partlyInstalled: ["haproxy"] },
      works: ["needed", "always", "never"],
    },
    {
      what: "a daemon that uses replaced files",
      facts: { daemonsNeedingRestart: ["haproxy"] },
      works: ["needed", "always", "never"],
    },
    { what: "a reboot that is due", facts: { rebootReasons: reason }, works: ["needed", "always"] },
    {
      what: "only held packages",
      facts: { heldPackages: [{ name: "haproxy", installed: "1", candidate: "2", why: "" }] },
      works: ["always"],
    },
  ] as { what: string; facts: Partial<ServerUpdateStatus>; works: RebootPolicy[] }[]) {
    test(`a server with ${what} is patched with --reboot ${works.join(", ")}`, () => {
      assert.deepEqual(
        REBOOT_POLICIES.filter((when) => needsPatching({ ...UP_TO_DATE, ...facts }, when)),
        works,
      );
    });
  }

  test("skips servers that need no patching, without draining them", async () => {
    const fake = new FakeCluster();
    const planned = planThreeDatacenters({}).map((each) =>
      each.id === "db-dc2" ? { ...each, facts: { ...UP_TO_DATE, updates: [UPDATE] } } : each,
    );
    const { done, upToDate } = await fake.runRollout(planned);
    assert.deepEqual(fake.log, ["db-dc2 needed"]);
    assert.deepEqual(done, ["acme-db-dc2"]);
    assert.equal(upToDate.length, 8);
  });
});

describe("stopping a patch rollout", () => {
  test("patches no server if the cluster is unhealthy", async () => {
    const fake = new FakeCluster();
    fake.problems = ["acme-db-dc2 MariaDB: MariaDB does not answer; expected: answers"];
    const { stopped, remaining } = await fake.runRollout(planThreeDatacenters());
    assert.deepEqual(fake.log, []);
    assert.equal(remaining.length, 9);
    assert.match(stopped!.why, /acme-db-dc2 MariaDB/);
    assert.equal(stopped!.server, undefined);
  });

  test("any failure stops the rollout at that server, and the outcome names the server", async () => {
    const ids = sortInPatchOrder(createPatchTargets(3), "acme-lb-dc1").map(({ id }) => id);
    const ways: ((fake: FakeCluster, server: PlannedPatch) => ReturnType<FakeCluster["on"]>)[] = [
      () => ({ code: 1, stderr: "the updates failed" }),
      (fake, { name }) => {
        fake.servingErrors.set(name, "the updates failed: haproxy does not start");
        return { code: 0 };
      },
      (fake) => {
        fake.problems = ["the updates failed in acme-lb-dc9's eyes"];
        return {};
      },
      // The server never returns from its reboot.
      () => ({ code: 255, stdout: "reboots now: the updates failed\n" }),
      (fake, { name }) => {
        fake.ended.set(name, 1);
        return { code: 255, stderr: "the updates failed" };
      },
    ];
    await fc.assert(
      fc.property(fc.constantFrom(...ids), fc.constantFrom(...ways), async (fails, way) => {
        const fake = new FakeCluster();
        fake.on = (server) => (server.id === fails ? way(fake, server) : {});
        const { done, remaining, stopped } = await fake.runRollout(planThreeDatacenters());
        assert.deepEqual(fake.listPatchedIds(), ids.slice(0, ids.indexOf(fails) + 1));
        assert.equal(stopped?.server, `acme-${fails}`);
        assert.equal(done.length, ids.indexOf(fails));
        assert.deepEqual(
          [...remaining].sort(),
          ids
            .slice(ids.indexOf(fails) + 1)
            .map((id) => `acme-${id}`)
            .sort(),
        );
      }),
    );
  });

  test("reports whether the failed server is still serving", async () => {
    const fake = new FakeCluster();
    fake.on = () => ({ code: 1, stderr: "cannot upgrade" });
    assert.deepEqual((await fake.runRollout(planThreeDatacenters())).stopped, {
      ...{ why: "cannot upgrade", server: "acme-lb-dc3", isServing: true },
    });
    fake.servingErrors.set("acme-lb-dc3", "haproxy does not listen");
    const { stopped } = await fake.runRollout(planThreeDatacenters());
    assert.equal(stopped!.isServing, false);
    assert.match(stopped!.why, /cannot upgrade\nthe server is not serving: haproxy does not listen/);
  });

  test("Ctrl-C finishes the current server and does not start the next one", async () => {
    const fake = new FakeCluster();
    const interruption = new AbortController();
    fake.on = () => (interruption.abort(), {});
    const { done, remaining, stopped } = await fake.runRollout(planThreeDatacenters(), "needed", interruption.signal);
    assert.deepEqual([done.length, remaining.length, fake.log.length], [1, 8, 1]);
    assert.equal(stopped!.server, undefined);
  });
});

describe("a lost SSH connection during the rollout", () => {
  test("continues if the server recorded a successful result", async () => {
    const fake = new FakeCluster();
    fake.on = ({ name }) => (fake.ended.set(name, 0), { code: 255 });
    assert.equal((await fake.runRollout(planThreeDatacenters())).stopped, undefined);
  });

  test("detects a reboot from the new boot ID, even if its announcement was lost", async () => {
    const fake = new FakeCluster();
    fake.on = ({ name }) => (fake.boots.set(name, "second"), { code: 255 });
    assert.equal((await fake.runRollout(planThreeDatacenters())).stopped, undefined);
  });

  test("stops the rollout if the server never reports a result", async () => {
    const fake = new FakeCluster();
    fake.on = () => ({ code: 255 });
    assert.match(
      (await fake.runRollout(planThreeDatacenters())).stopped!.why,
      /waited 0 s for acme-lb-dc3 to report the result of patch\.sh/,
    );
  });
});

test("a reboot is complete only when the server reports a new boot ID", async () => {
  const fake = new FakeCluster();
  fake.on = () => ({ code: 0, stdout: "reboots now: asked for\n" });
  assert.match(
    (await fake.runRollout(planThreeDatacenters(), "always")).stopped!.why,
    /waited 0 s for acme-lb-dc3 to be back from its reboot/,
  );
  fake.on = ({ name }) => (fake.boots.set(name, "second"), { code: 0, stdout: "x\nreboots now: asked for\n" });
  assert.equal((await fake.runRollout(planThreeDatacenters(), "always")).done.length, 9);
});
