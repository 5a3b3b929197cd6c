import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import type { KeyPair } from "../../../core/secrets/openssh.ts";
import { renderDatabaseCertificates } from "../../../core/tiers/database/render/tls.ts";
import { ALL_SECRETS } from "../../support/changes.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";

/** Pulumi is mocked: these tests check only which commands are declared, and in which order. */
describe("rotating the database password, the SSH client key and the host keys", () => {
  const resources: { name: string; inputs: Record<string, unknown> }[] = [];
  const positionOf = (name: string): number => {
    const found = resources.findIndex((each) => each.name === name);
    assert.ok(found >= 0, name);
    return found;
  };
  const tiers = { stores: { redis: {} }, database: { tls: "required" }, appServers: { app: { database: "blog" } } };
  const planned = createPlan(
    specOf(dualStack({ ...tiers, secretVersions: { databasePassword: 2, sshKey: 2, hostKeys: 2 } })),
  );
  const derived = new DerivedSecrets(ALL_SECRETS.root, planned.secretVersions);
  const [old, other] = [1, 2].map((version) => derived.databasePassword("app", version)) as [string, string];

  before(async () => {
    await pulumi.runtime.setMocks({
      newResource: async ({ name, inputs }) => {
        resources.push({ name, inputs: inputs as Record<string, unknown> });
        if (name === "database-passwords") {
          // Delay completion, so that a resource that lacks this dependency is recorded too early.
          await setTimeout(500);
          resources.push({ name: "databases accept both", inputs: {} });
        }
        if (/^(redis|db)-dc.-passwords?$/.test(name)) {
          await setTimeout(100);
          resources.push({ name: `${name} has ended`, inputs: {} });
        }
        return { id: `id-of-${name}`, state: { ...(inputs as object), name } };
      },
      call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
    });
    const { Cluster } = await import("../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      new Cluster("cluster", {
        plan: planned,
        secrets: ALL_SECRETS,
        nodeFiles: readNodeFiles(),
        change: computeClusterChange(planned, parseDeployedState(stateOf(createPlan(specOf(dualStack(tiers)))))),
        begun: { number: 1, left: {}, steps: [], made: [] },
        mayDestroy: false,
      });
      return Promise.resolve({});
    });
    await pulumi.runtime.disconnect();
  });

  test("databases accept both passwords before the first push, and drop the old one after all clients are updated", () => {
    const pushes = resources.map(({ name }) => name).filter((name) => name.endsWith("-config"));
    assert.equal(pushes.length, 12);
    for (const name of pushes) {
      assert.ok(positionOf("databases accept both") < positionOf(name.replace("-config", "-scripts")), name);
      if (!name.startsWith("lb-")) assert.ok(positionOf(name) < positionOf("database-password"), name);
    }
    assert.ok(
      positionOf("database-password") < positionOf("cluster-protection"),
      "the run completes only after the old password is dropped",
    );
  });

  test("former accounts are locked after every server is updated, and before the run completes", () => {
    for (const { name } of resources.filter((each) => /-(config|password)$/.test(each.name)))
      assert.ok(positionOf(name) < positionOf("database-accounts"), name);
    assert.ok(positionOf("database-accounts") < positionOf("cluster-protection"));
  });

  test("store servers change their passwords one at a time, because they may restart", () => {
    for (const step of ["passwords", "password"]) {
      const told = resources.map(({ name }) => name).filter((name) => new RegExp(`^redis-dc.-${step}\\b`).test(name));
      assert.deepEqual(
        told.map((name) => name.endsWith("has ended")),
        [false, true, false, true, false, true],
      );
    }
  });

  test("databases have old and new certificates before applications trust the new CA, and only the new ones at the end", () => {
    const secret = (name: string): string => (resources[positionOf(name)]!.inputs["stdin"] as { value: string }).value;
    const of = (...versions: number[]): string => renderDatabaseCertificates(planned.database!, derived, versions);
    for (const { id } of planned.databases) {
      assert.deepEqual([secret(`${id}-passwords`), secret(`${id}-password`)], [`${of(1, 2)}end\n`, `${of(2)}end\n`]);
      assert.ok(secret(`${id}-secrets`).includes(of(2)));
      for (const app of planned.appServers) {
        assert.ok(secret(`${app.id}-secrets`).includes(derived.databaseCaCertificate(2)));
        assert.ok(positionOf(`${id}-passwords has ended`) < positionOf(`${app.id}-secrets`));
        assert.ok(positionOf(`${app.id}-config`) < positionOf(`${id}-password`));
      }
    }
  });

  test("passwords are sent only as secrets", () => {
    const [oldOfBlog, otherOfBlog] = [1, 2].map((version) => derived.databasePassword("blog_owner", version));
    for (const [name, passwords, ofBlog] of [
      ["database-passwords", `${old}\n${other}`, `${oldOfBlog!} ${otherOfBlog!}`],
      ["database-password", other, otherOfBlog!],
    ] as const) {
      const { stdin, ...open } = resources[positionOf(name)]!.inputs;
      const { value } = stdin as { value: string };
      assert.ok(value.startsWith(`passwords='${passwords}'\ngroup_accounts='blog_owner ${ofBlog}'\n#!/bin/sh\n`), name);
      assert.doesNotMatch(JSON.stringify(open), new RegExp(`${old}|${other}`));
      assert.match(String(open["create"]), /^sudo -n timeout -k 10 90 sh -s -- app # version/);
    }
  });

  test("a server first offers the new host key in addition to the old one, and then only the new key", () => {
    const shown = (name: string): (string | undefined)[] => {
      const { value } = resources[positionOf(name)]!.inputs["connection"] as {
        value: { hostKey: string; proxy?: { hostKey: string } };
      };
      return [value.hostKey, value.proxy?.hostKey];
    };
    const [formerJump, jump] = [1, 2].map((version) => derived.hostKey("lb-dc1", version).publicKey);
    const [former, now] = [1, 2].map((version) => derived.hostKey("db-dc1", version)) as [KeyPair, KeyPair];
    assert.deepEqual(shown("lb-dc1-host-key"), [formerJump, undefined]);
    assert.deepEqual(shown("db-dc1-login"), [former.publicKey, jump]);
    assert.deepEqual(shown("db-dc1-host-key"), [former.publicKey, jump]);
    for (const what of ["copy", "scripts", "secrets", "config", "old-key", "old-host-key"])
      assert.deepEqual(shown(`db-dc1-${what}`), [now.publicKey, jump], what);

    const { stdin, create } = resources[positionOf("db-dc1-host-key")]!.inputs;
    assert.ok((stdin as { value: string }).value.startsWith(`key='${now.privateKey.trim()}'\n#!/bin/sh\n`));
    assert.equal(create, "sudo -n timeout -k 10 60 sh -s -- beside ecdsa $SSH_CONNECTION # shows host key 2 beside 1");
    assert.ok(positionOf("db-dc1-host-key") < positionOf("db-dc1-copy"));
    const gone = resources.filter(({ name }) => name.endsWith("-old-host-key"));
    assert.equal(gone.length, 12);
    const last = Math.max(...resources.flatMap(({ name }, index) => (name.endsWith("-config") ? [index] : [])));
    for (const { name, inputs } of gone) {
      assert.ok(last < positionOf(name) && positionOf(name) < positionOf("cluster-protection"), name);
      assert.equal(
        inputs["create"],
        "sudo -n timeout -k 10 60 sh -s -- alone ecdsa $SSH_CONNECTION # without host key 1",
      );
    }
  });

  test("the old client key authorizes the new one, which runs all later commands; then the old key is removed", () => {
    const [former, now] = [1, 2].map((version) => derived.clientKey(version)) as [KeyPair, KeyPair];
    const keys = (name: string): (string | undefined)[] => {
      const { value } = resources[positionOf(name)]!.inputs["connection"] as {
        value: { privateKey: string; proxy?: { privateKey: string } };
      };
      return [value.privateKey, value.proxy?.privateKey];
    };
    // The new key is not authorized yet.
    assert.deepEqual(keys("database-passwords"), [former.pkcs8, former.pkcs8]);
    assert.deepEqual(keys("lb-dc1-login"), [former.pkcs8, undefined]);
    assert.ok(
      String(resources[positionOf("lb-dc1-login")]!.inputs["create"]).includes(
        ` debian '${now.publicKey}' # debian lets`,
      ),
    );
    assert.deepEqual(keys("db-dc1-login"), [former.pkcs8, now.pkcs8]);
    assert.deepEqual(keys("db-dc1-scripts"), [now.pkcs8, now.pkcs8]);
    assert.match(String(resources[positionOf("db-dc1-scripts")]!.inputs["create"]), / # as debian\/2\/2$/);
    assert.deepEqual(keys("db-dc1-copy"), keys("db-dc1-scripts"));
    const gone = resources.filter(({ name }) => name.endsWith("-old-key"));
    assert.equal(gone.length, 12);
    const last = Math.max(
      ...resources.map(({ name }) => name).flatMap((name) => (name.endsWith("-config") ? [positionOf(name)] : [])),
    );
    for (const { name, inputs } of gone) {
      assert.ok(last < positionOf(name) && positionOf(name) < positionOf("cluster-protection"), name);
      assert.equal(keys(name)[0], now.pkcs8);
      assert.equal(inputs["create"], `sudo -n timeout -k 10 60 sh -s -- '${former.publicKey}' # without key 1`);
    }
  });
});
