import assert from "node:assert/strict";
import { test } from "node:test";
import { Document } from "yaml";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { pinSlots } from "../../../../../core/diff/pinSlots.ts";
import { deployedLayout } from "../../../../../core/diff/deployedLayout.ts";
import { validate } from "../../../../../core/config/validate.ts";
import { describePlan } from "../../../../../core/plan/describe.ts";
import { assertPlanFollowsSpec } from "../../../../support/oracle/oracle.ts";
import { createPlan, listServers } from "../../../../../core/plan/plan.ts";
import { renderServerFiles } from "../../../../../core/push/render/serverFiles.ts";
import { DATABASE_ENGINES } from "../../../../../core/tiers/database/engines.ts";
import { detectWitnessDaemon } from "../../../../../core/tiers/database/witness.ts";
import { findChangeProblems, testRefusedChange } from "../../../../support/changes.ts";
import { scaledRunCount, fc } from "../../../../support/randomCases.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { WITH_QUORUM_RISK, dualStack, specOf, WITH_WITNESS } from "../../../../support/specs.ts";
import { stateOf } from "../../../../support/state.ts";
import { changedFiles } from "../../../../../core/push/render/bundle.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";
import { ServerFiles } from "../../../../../core/state/ServerFiles.ts";

test("adding or removing a witness changes only the database servers' member list and firewall, for any name and slot", async () => {
  const three = <T>(all: T[]) => fc.shuffledSubarray(all, { minLength: 3, maxLength: 3 });
  const engines = fc.constantFrom(...Object.keys(DATABASE_ENGINES));
  const property = fc.property(
    three(["a", "b-1", "m", "z"]),
    three([1, 2, 3]),
    engines,
    ([one, two, name], slots, engine) => {
      const datacenters = { [one!]: { slot: slots[0] }, [two!]: { slot: slots[1] } };
      const rest = { database: { engine }, stores: { redis: {} } };
      const before = dualStack({ ...rest, ...WITH_QUORUM_RISK, datacenters });
      const now = dualStack({ ...rest, datacenters: { ...datacenters, [name!]: { witness: true } } });
      assert.deepEqual(
        [...findChangeProblems({ before, now }), ...findChangeProblems({ before: now, now: before })],
        [],
      );

      const planned = createPlan(specOf(now));
      const [old, bundles] = [
        renderConfigTextByServer(createPlan(specOf(before)), SAMPLES),
        renderConfigTextByServer(planned, SAMPLES),
      ];
      assert.deepEqual(
        Object.keys(bundles).filter((id) => !(id in old)),
        [`witness-${name!}`, `redis-${name!}`],
      );
      for (const { id } of planned.databases)
        assert.deepEqual(changedFiles(old[id]!, bundles[id]!).sort(), [
          `/etc/ha-cluster/${engine}`,
          "/etc/nftables.conf",
        ]);
      assert.equal(planned.witness!.internal, planned.database!.possiblePeers[slots[2]! - 1]);
      assert.equal(deployedLayout(parseDeployedState(stateOf(planned))).datacenters[name!], slots[2]);
      assert.equal(
        pinSlots(new Document(), specOf(now)).getIn(["config", "ha-cluster:datacenters", name, "slot"]),
        slots[2],
      );
      assert.notEqual(planned.stores.find(({ isBootstrapNode }) => isBootstrapNode)!.datacenter, name);
      assertPlanFollowsSpec(specOf(now), planned);
      assert.match(describePlan(planned).ssh[planned.witness!.hostname]!, /^ssh -J /);
      assert.deepEqual(
        listServers(planned).flatMap(
          (node) => detectWitnessDaemon(new ServerFiles(renderServerFiles(planned, node, SAMPLES)))?.unit ?? [],
        ),
        [`${DATABASE_ENGINES[engine]!.witness.service}.service`],
      );
    },
  );
  await fc.assert(property, { numRuns: scaledRunCount(8) });
});

test("a witness needs no external address, and can have its own flavor", () => {
  const raw = dualStack({
    datacenters: { a: { witness: true }, b: {}, c: {} },
    database: { flavor: { a: "tiny", b: "large", c: "large" } },
    appServers: { app: { perDatacenter: { b: 1, c: 2 } } },
    mayReplace: ["witness-a"],
  });
  const external = structuredClone(raw.external) as { ipv4: object };
  external.ipv4 = { ...external.ipv4, loadBalancers: ["203.0.113.11-203.0.113.12"] };
  const { spec, problems } = validate({ ...raw, external }, "dev");
  assert.deepEqual(problems, []);
  assert.equal(createPlan(spec!).witness!.flavor, "tiny");
});

test("the reported Galera cluster size excludes the witness, which holds no data", () => {
  const size = (addresses: string) =>
    DATABASE_ENGINES.galera!.parseStatus(
      new Map(Object.entries({ wsrep_cluster_size: "3", wsrep_incoming_addresses: addresses })),
    )!.dataNodeCount;
  assert.deepEqual(["a,b,c", ",a,b", "a,,b", "a,b,"].map(size), [3, 2, 2, 2]);
});

const [witnessed, path] = [dualStack(WITH_WITNESS), "datacenters.dc3.witness"];
testRefusedChange(
  "converting a full datacenter to a witness in one run is refused",
  { now: witnessed },
  path,
  /would swap/,
  /two runs.*mayDelete: \[db-dc3]/,
);
testRefusedChange(
  "converting a witness to a full datacenter in one run is refused",
  { before: witnessed, now: dualStack() },
  path,
  /would swap/,
  /\(with `quorumRisk`\)/,
);
