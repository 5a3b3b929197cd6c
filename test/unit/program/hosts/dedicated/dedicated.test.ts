import assert from "node:assert/strict";
import { describe, test } from "node:test";
import program from "../../../../../index.ts";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { DEDICATED_HOST_TYPE } from "../../../../../core/state/resources.ts";
import {
  fakeFingerprint,
  planDedicatedHosts,
  stackOnDedicatedHosts,
  stateOfDedicatedHosts,
} from "../../../../support/dedicatedHosts.ts";
import { runProgram, type Scenario } from "../../../../support/program.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";
import { stateOf, withServedSite } from "../../../../support/state.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";
import { summarizeDiff } from "../../../../../core/diff/summarizeDiff.ts";
import { computeClusterChange } from "../../../../../core/diff/change.ts";

const COMMON = {
  certificates: {},
  services: { web: { http: 80, servers: "app" } },
  rootSecret: "v2.fGh2Kd81mWq0zT9xQ7bV5nLr3Yc6Lm4PjA8sE1uH",
  ssh: { allowedFrom: ["192.0.2.0/24"] },
};
const config = (changes: RawStack = {}, hostKeys = {}): RawStack =>
  stackOnDedicatedHosts({ ...COMMON, ...changes }, hostKeys);
const deployed = (changes: RawStack = {}) => stateOfDedicatedHosts(planDedicatedHosts(config(changes)));
const REINSTALLED = { "db-dc2": fakeFingerprint("reinstalled") };

/** Previews a change, and returns the fingerprint that each host is declared with. */
async function preview(scenario: Scenario) {
  const fingerprints: Record<string, unknown> = {};
  const types = new Set<string>();
  const outcome = await runProgram(program, {
    ...scenario,
    isPreview: true,
    onResource: ({ type, name, inputs }) => {
      types.add(type);
      if (type === DEDICATED_HOST_TYPE) fingerprints[name] = (inputs as RawStack)["fingerprint"];
      return undefined;
    },
  });
  assert.equal(outcome.error, undefined);
  return { ...outcome, fingerprints, types: [...types] };
}

test("dedicated hosts get the same files as cloud servers", () => {
  const render = (raw: RawStack) => renderConfigTextByServer(createPlan(specOf(raw)), SAMPLES);
  assert.deepEqual(render(stackOnDedicatedHosts()), render(dualStack()));
});

test("a preview declares nine hosts, and uses no cloud", async () => {
  const { fingerprints, types, requests, resources } = await preview({ config: config() });
  assert.equal(Object.keys(fingerprints).length, 9);
  assert.ok(resources.includes("db-dc1-adoption"));
  assert.deepEqual([requests, types.filter((type) => type.includes("openstack"))], [[], []]);
});

test("a reinstalled host gets its new fingerprint only from `ha-cluster replace`", async () => {
  const scenario = { config: config({}, REINSTALLED), state: deployed() };
  const plain = await preview(scenario);
  assert.equal(plain.fingerprints["db-dc2"], fakeFingerprint("db-dc2"));
  assert.match(plain.warnings.join(), /ha-cluster replace db-dc2/);
  const hostname = planDedicatedHosts().databases.find(({ id }) => id === "db-dc2")!.hostname;
  const replacing = await preview({ ...scenario, env: { HA_CLUSTER_MAY_REPLACE: hostname } });
  assert.equal(replacing.fingerprints["db-dc2"], REINSTALLED["db-dc2"]);
});

test("an unchanged cluster has nothing to report", () => {
  const plan = planDedicatedHosts(config());
  const state = withServedSite(parseDeployedState(deployed()), plan);
  assert.deepEqual(
    summarizeDiff(computeClusterChange(plan, state), state, renderConfigTextByServer(plan, SAMPLES)),
    [],
  );
});

describe("`up` stops before a resource is declared", () => {
  const cases: Record<string, [scenario: () => Scenario, error: RegExp]> = {
    "a missing fingerprint": [
      () => ({ config: config({}, { "db-dc3": undefined }) }),
      /no fingerprint for `db-dc3`\n.*hosts trust/,
    ],
    "cloned hosts": [
      () => ({
        config: {
          ...config(),
          machines: { source: "dedicated", hostKeys: { a: fakeFingerprint(""), b: fakeFingerprint("") } },
        },
      }),
      /hostKeys\.b\n.*also the fingerprint of a/,
    ],
    "keys that need a cloud": [
      () => ({
        config: { ...config(), image: "debian-13", appServers: { app: { runtime: "python", flavor: "m1.small" } } },
      }),
      /appServers\.app\.flavor\n *needs a cloud[^]*:image\n *needs a cloud/,
    ],
    "hosts that cannot be checked": [() => ({ config: config() }), /9 problems[^]*lb-dc1 cannot be checked/],
    "a changed fingerprint": [
      () => ({ config: config({}, REINSTALLED), state: deployed() }),
      /hostKeys\.db-dc2\n.*was reinstalled/,
    ],
    "a removed host that does not answer": [
      () => ({
        config: config(),
        state: deployed({ appServers: { app: { runtime: "python", perDatacenter: { dc1: 2, dc2: 1, dc3: 1 } } } }),
      }),
      /hosts forget app-dc1-2/,
    ],
    "a move to the cloud": [() => ({ config: dualStack(COMMON), state: deployed() }), /has 9 dedicated hosts/],
    "a move from the cloud": [
      () => ({ config: config(), state: stateOf(createPlan(specOf(dualStack(COMMON)))) }),
      /has 9 OpenStack servers/,
    ],
    "another internal network": [
      () => ({ config: config({ internal: { cidr: "192.0.2.0/24", vip: "192.0.2.1" } }), state: deployed() }),
      /deployed in 198\.51\.100\.0\/24/,
    ],
    "another name": [() => ({ config: config({ clusterName: "other" }), state: deployed() }), /Renaming it to other/],
  };
  for (const [name, [scenario, error]] of Object.entries(cases))
    test(name, async () => {
      const outcome = await runProgram(program, scenario());
      assert.match(outcome.error ?? "", error);
      assert.deepEqual(outcome.resources, []);
    });
});

describe("shared storage", () => {
  const [OLD, NEW] = ["/dev/disk/by-id/virtio-old", "/dev/disk/by-id/virtio-new"];
  const withDisks = (disk: unknown): RawStack => ({ storage: { size: 10, disk } });
  const state = deployed(withDisks(OLD));

  /** Previews a change, and returns the disk that each data node would link. */
  async function previewDisks(scenario: Scenario): Promise<Record<string, unknown>> {
    const disks: Record<string, unknown> = {};
    const { error } = await runProgram(program, {
      ...scenario,
      isPreview: true,
      onResource: ({ name, inputs }) => {
        if (name.endsWith("-volume"))
          disks[name] = /storage-volume\.sh (\S+) [\da-f-]{36} 10\b/.exec(JSON.stringify(inputs))?.[1];
        return undefined;
      },
    });
    assert.equal(error, undefined);
    return disks;
  }

  test("a reinstalled data node gets its new disk only from `ha-cluster replace`", async () => {
    const reinstalled = { "storage-dc2": fakeFingerprint("reinstalled") };
    const scenario = { config: config(withDisks({ dc1: OLD, dc2: NEW }), reinstalled), state };
    assert.deepEqual(await previewDisks(scenario), { "storage-dc1-volume": OLD, "storage-dc2-volume": OLD });
    const env = { HA_CLUSTER_MAY_REPLACE: `${planDedicatedHosts().customer}-storage-dc2` };
    assert.deepEqual(await previewDisks({ ...scenario, env }), {
      "storage-dc1-volume": OLD,
      "storage-dc2-volume": NEW,
    });
  });

  for (const [name, changes, error] of [
    ["another disk", withDisks(NEW), /has its data on \S+-old/],
    ["another data node", withDisks({ dc1: OLD, dc3: OLD }), /no longer includes dc2/],
    ["one disk", withDisks({ dc1: OLD }), /exactly two entries/],
    ["no disk", { storage: { size: 10 } }, /required on dedicated hosts/],
    ["a removal without mayDelete", {}, /hosts would leave the cluster/],
    ["an export without mayDelete", { storage: { nfs: "192.0.2.5:/export" } }, /copy the files/],
  ] as const)
    test(`refuses ${name}`, async () => {
      const changed = { ...config(withDisks(OLD)), storage: "storage" in changes ? changes.storage : undefined };
      const defined = JSON.parse(JSON.stringify(changed)) as RawStack;
      assert.match((await runProgram(program, { config: defined, state, isPreview: true })).error ?? "", error);
    });
});
