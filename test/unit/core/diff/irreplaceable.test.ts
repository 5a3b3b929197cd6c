import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  type CloudFacts,
  computeClusterChange,
  NO_CLOUD_FACTS,
  NO_OPERATOR_OVERRIDES,
  type OperatorOverrides,
} from "../../../../core/diff/change.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { ADOPTED_METADATA_KEY } from "../../../../core/plan/serverMetadata.ts";
import { dualStack, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

const STORAGE = { size: 10, volumeType: "ssd" };
const planOf = (changes: RawStack = {}) => createPlan(specOf(dualStack({ storage: STORAGE, ...changes })));

/** Edits the outputs of the server or volume with that name. */
const withOutputs = (name: string, outputs: object) => (state: StateResource[]) =>
  state.map((each) => (each.urn.endsWith(`::${name}`) ? { ...each, outputs: { ...each.outputs, ...outputs } } : each));

interface Case {
  now?: RawStack;
  overrides?: Partial<OperatorOverrides>;
  cloud?: Partial<CloudFacts>;
  edit?: (state: StateResource[]) => StateResource[];
}

function diff({ now, overrides, cloud, edit = (state) => state }: Case) {
  const state = ["dc1", "dc2"].reduce(
    (all, zone) => withOutputs(`storage-${zone}-data`, { availabilityZone: zone, volumeType: "ssd" })(all),
    stateOf(planOf()),
  );
  const deployed = parseDeployedState(edit(state));
  const intent = { ...NO_OPERATOR_OVERRIDES, ...overrides };
  const change = computeClusterChange(planOf(now), deployed, intent, { ...NO_CLOUD_FACTS, ...cloud });
  const replaceable = deployed.serverResources.filter((each) => !change.irreplaceable.includes(each));
  return { change, replaceable: replaceable.map(({ name }) => name) };
}

describe("what Pulumi may replace", () => {
  test("by default, no server, port or volume", () => {
    const { change, replaceable } = diff({ now: { image: "debian-12-next" } });
    assert.deepEqual(replaceable, []);
    const count = (kind: string) => change.irreplaceable.filter((each) => each.kind === kind).length;
    assert.deepEqual(["server", "port", "volume"].map(count), [12, 15, 2]);
  });

  const newImage = { image: "debian-12-next" };
  const unconfigured = (state: StateResource[]) => state.filter(({ urn }) => !urn.endsWith("::storage-dc1-config"));
  const cases: Record<string, [Case, string[]]> = {
    "`mayReplace` without a reason": [{ overrides: { mayReplace: ["db-dc1"] } }, []],
    "`mayReplace` with a new image": [{ now: newImage, overrides: { mayReplace: ["storage-dc1"] } }, ["storage-dc1"]],
    "`mayReplace` with a new image and volume type": [
      { now: { ...newImage, storage: { ...STORAGE, volumeType: "nvme" } }, overrides: { mayReplace: ["storage-dc1"] } },
      ["storage-dc1-data", "storage-dc1"],
    ],
    "`ha-cluster replace`": [{ overrides: { mayRepair: ["dev-db-dc1"] } }, ["db-dc1"]],
    "`--replace` with wildcards": [
      { overrides: { replaceTargets: ["**:Instance::app-dc1-*", "**::storage-dc2-data"] } },
      ["storage-dc2-data", "app-dc1-1"],
    ],
    "`--replace` of a command, a name alone or a pattern that stops at colons": [
      { overrides: { replaceTargets: ["**::db-dc1-config", "db-dc1", "*::db-dc1", "**::db.dc1"] } },
      [],
    ],
    "a tainted server": [
      { edit: (state) => state.map((each) => ({ ...each, taint: each.urn.endsWith("::lb-dc2") })) },
      ["lb-dc2"],
    ],
    "a server that was never configured, but not its volume": [
      { edit: unconfigured },
      ["storage-dc1-internal", "storage-dc1"],
    ],
    "an imported server": [
      {
        edit: (state) =>
          withOutputs("storage-dc1", { allMetadata: { [ADOPTED_METADATA_KEY]: "1" } })(unconfigured(state)),
      },
      [],
    ],
  };
  for (const [name, [given, expected]] of Object.entries(cases))
    test(name, () => assert.deepEqual(diff(given).replaceable, expected));
});

describe("a retired flavor", () => {
  const refreshed = withOutputs("db-dc1", { flavorName: "" });
  const larger = { database: { engine: "galera", flavor: { dc1: "m1.medium", dc2: "m1.small", dc3: "m1.small" } } };
  const reported = (name: string | undefined) => ({ retiredFlavors: { "db-dc1": name } });
  const cases: Record<string, [Case, resizes: string[]]> = {
    "is no reason for a resize, before a refresh": [{ cloud: reported("m1.small") }, []],
    "is no reason for a resize, after a refresh": [{ edit: refreshed, cloud: reported("m1.small") }, []],
    "is no reason for a resize if Nova does not answer": [{ edit: refreshed }, []],
    "can be changed": [{ edit: refreshed, cloud: reported("m1.small"), now: larger }, ["m1.small to m1.medium"]],
    "needs no resize if the server was deleted too": [{ cloud: reported(undefined), now: larger }, []],
  };
  for (const [name, [given, expected]] of Object.entries(cases))
    test(name, () => {
      const { change, replaceable } = diff(given);
      assert.deepEqual(
        change.resized.flatMap(({ reasons }) => reasons),
        expected,
      );
      assert.deepEqual(
        change.onRetiredFlavor.map(({ planned }) => planned.id),
        ["db-dc1"],
      );
      assert.deepEqual(replaceable, []);
    });
});
