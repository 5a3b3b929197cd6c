import assert from "node:assert/strict";
import { test } from "node:test";
import { bundleFiles, compactBundle } from "../../../../core/push/render/bundle.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { CLUSTER_TYPE, REMOTE_COMMAND_TYPE } from "../../../../core/state/resources.ts";
import {
  compactRolloutRecord,
  mapConfigTextsInRolloutRecord,
  type RolloutRecord,
} from "../../../../core/state/rolloutRecord.ts";
import { fc } from "../../../support/randomCases.ts";

const SHARED = { "shared.conf": "shared\n" };
const BUNDLES = fc
  .dictionary(fc.constantFrom("/etc/a", "/etc/b", "/etc/c"), fc.constantFrom("one\n", "two\n", "shared\n"))
  .map((files) => bundleFiles(Object.entries(files).map(([path, text]) => ({ path, mode: "0644", text }))));

test("after an interrupted run, the stored record yields the full files that a server may have", async () => {
  const texts = bundleFiles([{ path: "/opt/ha-cluster/shared.conf", mode: "0755", text: SHARED["shared.conf"] }]);
  const compact = (bundle: string): string => compactBundle(bundle, SHARED);
  await fc.assert(
    fc.property(fc.uniqueArray(BUNDLES, { minLength: 3, maxLength: 3 }), ([deployed, left, planned]) => {
      const push = { urn: "x::lb-dc1-config", type: REMOTE_COMMAND_TYPE, inputs: { stdin: compact(deployed!) } };
      const cluster = { urn: "x::cluster", type: CLUSTER_TYPE, inputs: { texts } };
      const record: RolloutRecord = {
        number: 2,
        left: { "lb-dc1": [left!] },
        steps: [{ id: "lb-dc1", chain: [1, "load-balancer"], text: planned! }],
        made: [],
      };
      const stored = mapConfigTextsInRolloutRecord(
        compactRolloutRecord(record, parseDeployedState([cluster, push])),
        compact,
      );
      const { configs, rollout } = parseDeployedState([{ ...cluster, outputs: { rollout: stored } }, push]);
      assert.equal(configs["lb-dc1"]!.bundle, deployed);
      assert.deepEqual(rollout.possibleBundles, { "lb-dc1": [left, planned] });
    }),
  );
});
