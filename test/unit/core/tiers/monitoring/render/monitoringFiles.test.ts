import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan, listServers } from "../../../../../../core/plan/plan.ts";
import { renderServerFiles } from "../../../../../../core/push/render/serverFiles.ts";
import { assertRenderedFiles } from "../../../../../support/oracle/renderedFiles.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import { dualStack, specOf, WITH_WITNESS } from "../../../../../support/specs.ts";

const email = { to: ["ops@acme.example"], from: "cluster@acme.example", host: "smtp.acme.example" };
const CLUSTERS = {
  "Galera with a witness": WITH_WITNESS,
  "PostgreSQL with a witness": { ...WITH_WITNESS, database: { engine: "postgresql" } },
  "a store and shared storage": { stores: { redis: {} }, storage: { size: 1 } },
};

for (const [name, keys] of Object.entries(CLUSTERS))
  test(`turning on alerts opens every server's exporter, and changes no other existing file: ${name}`, () => {
    const before = createPlan(specOf(dualStack(keys)));
    const after = createPlan(specOf(dualStack({ ...keys, monitoring: { alerts: { email } } })));
    assertRenderedFiles(after);
    for (const [index, node] of listServers(after).entries()) {
      const texts = new Map(renderServerFiles(after, node, SAMPLES).map(({ path, text }) => [path, text]));
      const oldFiles = renderServerFiles(before, listServers(before)[index]!, SAMPLES);
      const changed = oldFiles.filter(({ path, text }) => texts.get(path) !== text).map(({ path }) => path);
      assert.deepEqual(changed, ["/etc/nftables.conf"], node.hostname);
      assert.match(texts.get("/etc/nftables.conf")!, /dport 9100 .*accept/, node.hostname);
    }
  });
