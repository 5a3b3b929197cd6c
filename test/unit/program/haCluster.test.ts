import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { local } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import { createCluster } from "../../../api.ts";
import { HaCluster } from "../../../program/haCluster.ts";
import { BOOKWORM, installCloudMocks, setMockImages } from "../../support/mockCloud.ts";
import { runProgram } from "../../support/program.ts";
import { dualStack } from "../../support/specs.ts";

const config = dualStack({
  services: { web: { http: 80, servers: "app" } },
  certificates: {},
  ssh: { allowedFrom: ["203.0.113.0/24"] },
  rootSecret: "v2.kT5wX2Rz8Yb6NfGh29xQ7Lm4PqV3d7Hs1Jc9X",
});

// Ends the preview mode, which is global.
after(installCloudMocks);

test("names the resource options that it cannot honour", () => {
  const opts: pulumi.ComponentResourceOptions = { retainOnDelete: true, ignoreChanges: [], deletedWith: undefined };
  assert.throws(
    () => new HaCluster("shop", {}, opts),
    /option retainOnDelete or ignoreChanges\. Use only these: parent/,
  );
});

test("starts after its dependencies, and its dependents after its last server", async () => {
  setMockImages(BOOKWORM, BOOKWORM);
  const { result, resources } = await runProgram(
    async () => {
      const declare = (name: string, create: pulumi.Input<string>, opts = {}) =>
        new local.Command(name, { create }, opts);
      const slow = setTimeout(50, "true");
      const cluster = new HaCluster("shop", config, { dependsOn: declare("before", slow) });
      const users = [declare("user", cluster.urls.apply(String)), declare("dependent", "true", { dependsOn: cluster })];
      await new Promise((resolve) => pulumi.all(users.map(({ urn }) => urn)).apply(resolve));
      return Promise.all([pulumi.isSecret(cluster.urls), pulumi.isSecret(cluster.sshPrivateKey)]);
    },
    { config: {}, isPreview: true },
  );
  assert.deepEqual(result, [false, true]);
  assert.deepEqual(resources.slice(0, 2), ["before", "shop"]);
  for (const name of ["user", "dependent"])
    assert.ok(resources.indexOf(name) > resources.indexOf("app-dc3-1-config"), name);
});

test("a second cluster in a stack is refused", async () => {
  const { error } = await runProgram(() => createCluster().then(() => createCluster()), { config, isPreview: true });
  assert.match(error!, /only one cluster/);
});
