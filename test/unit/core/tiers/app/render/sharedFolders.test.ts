import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { renderSharedFolderFiles } from "../../../../../../core/tiers/app/render/sharedFolders.ts";
import { renderRuntimeFiles } from "../../../../../../core/tiers/app/runtimes.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";

const APP = createPlan(specOf(dualStack())).appServers[0]!;
const OWN = { storage: { vip: "192.0.2.9" } };

test("a group without shared folders gets no mount, and its Tomcat does not follow symlinks", () => {
  for (const node of [APP, { ...APP, shared: [] }]) {
    assert.deepEqual(renderSharedFolderFiles(node, OWN), []);
    assert.doesNotMatch(renderRuntimeFiles({ ...node, runtime: "java" })[0]!.text, /allowLinking/);
  }
});

test("the group's export is hard-mounted before the application and its workers start", () => {
  const [list, mount] = renderSharedFolderFiles(
    { ...APP, runtime: "php", serversNamed: "web", shared: ["a/b", "c"], workers: [["mail", "true"]] },
    OWN,
  );
  assert.equal(list!.text, "a/b\nc\n");
  assert.match(mount!.text, /^What=192\.0\.2\.9:\/srv\/storage\/shared\/web$/m);
  assert.match(mount!.text, /^Options=vers=4\.2,hard,/m);
  assert.match(mount!.text, /^Before=app.service app-php.service app-worker-mail.service$/m);
});

test("with storage.nfs, each group mounts its folder of the export, and the cluster has no storage servers", () => {
  const appServers = { app: { shared: ["uploads"] } };
  for (const [nfs, source] of [
    ["nas.example.com:/export/", "nas.example.com:/export/app"],
    ["192.0.2.5:/", "192.0.2.5:/app"],
  ]) {
    const plan = createPlan(specOf(dualStack({ storage: { nfs }, appServers })));
    assert.equal(plan.storage, undefined);
    assert.deepEqual(plan.firewall, createPlan(specOf(dualStack())).firewall);
    const [, mount] = renderSharedFolderFiles(plan.appServers[0]!, plan);
    assert.ok(mount!.text.includes(`\nWhat=${source!}\n`), mount!.text);
    assert.match(mount!.text, /^Options=hard,/m);
  }
});
