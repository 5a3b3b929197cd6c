import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../../../../../core/plan/plan";
import { renderSharedFolderFiles } from "../../../../../../core/tiers/app/render/sharedFolders";
import { renderRuntimeFiles } from "../../../../../../core/tiers/app/runtimes";
import { dualStack, specOf } from "../../../../../support/specs";

const APP = createPlan(specOf(dualStack())).appServers[0]!;
const VIP = "192.0.2.9";

test("a group without shared folders gets no mount, and its Tomcat does not follow symlinks", () => {
  for (const node of [APP, { ...APP, shared: [] }]) {
    assert.deepEqual(renderSharedFolderFiles(node, VIP), []);
    assert.doesNotMatch(renderRuntimeFiles({ ...node, runtime: "java" })[0]!.text, /allowLinking/);
  }
});

test("the group's export is hard-mounted before the application and its workers start", () => {
  const [list, mount] = renderSharedFolderFiles(
    { ...APP, runtime: "php", serversNamed: "web", shared: ["a/b", "c"], workers: [["mail", "true"]] },
    VIP,
  );
  assert.equal(list!.text, "a/b\nc\n");
  assert.match(mount!.text, /^What=192\.0\.2\.9:\/srv\/storage\/shared\/web$/m);
  assert.match(mount!.text, /^Options=vers=4\.2,hard,/m);
  assert.match(mount!.text, /^Before=app.service app-php.service app-worker-mail.service$/m);
});
