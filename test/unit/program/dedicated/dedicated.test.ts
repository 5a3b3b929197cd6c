import assert from "node:assert/strict";
import { describe, test } from "node:test";
import program from "../../../../index";
import { renderConfigTextByServer } from "../../../../core/diff/files";
import { createPlan } from "../../../../core/plan/plan";
import { DEDICATED_HOST_TYPE } from "../../../../core/state/resources";
import {
  fakeFingerprint,
  planDedicatedHosts,
  stackOnDedicatedHosts,
  stateOfDedicatedHosts,
} from "../../../support/dedicatedHosts";
import { runProgram, type Scenario } from "../../../support/program";
import { SAMPLES } from "../../../support/samples";
import { dualStack, type RawStack, specOf } from "../../../support/specs";
import { stateOf } from "../../../support/state";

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
