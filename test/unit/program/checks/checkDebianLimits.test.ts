import assert from "node:assert/strict";
import { before, beforeEach, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { detectDebianRelease } from "../../../../core/base/detectDebianRelease.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import {
  BOOKWORM,
  findCloudProblems,
  installCloudMocks,
  problemPaths,
  setMockImages,
  TRIXIE,
} from "../../../support/mockCloud.ts";
import { dualStack, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { minimalStoreConfig } from "../../../support/vendors.ts";

/** Ignores that the mock cloud has no Cinder. */
async function check(stack: RawStack, deployed?: RawStack, toReplace: string[] = []) {
  const state = deployed ? stateOf(createPlan(specOf(dualStack(deployed)))) : [];
  return (await findCloudProblems(stack, state, undefined, toReplace)).filter(({ path }) => path !== "storage");
}

describe("limits of Debian 13", () => {
  before(installCloudMocks);
  beforeEach(() => setMockImages(BOOKWORM, TRIXIE));

  test("an image's release comes from its properties, or else from its name", () => {
    for (const name of ["Debian 13", "debian13", "Debian_13.1_x64", "Debian GNU/Linux 13", "Debian Trixie"])
      assert.equal(detectDebianRelease({ name }), 13, name);
    for (const name of ["debian-20261013", "Debian 64-bit", "FreeBSD 13", null])
      assert.equal(detectDebianRelease({ name }), undefined, String(name));
    assert.equal(detectDebianRelease({ name: "debian-13", os_distro: "Debian", os_version: "12.7" }), 12);
  });

  test("new storage and MongoDB servers are refused, with an `image` line that works", async () => {
    const stack = (keys = {}) => ({
      image: "next",
      storage: { size: 1, ...keys },
      stores: { redis: {}, mongodb: { ...minimalStoreConfig("mongodb"), ...keys } },
    });
    for (const deployed of [undefined, { image: "next" }])
      assert.deepEqual(
        (await check(stack(), deployed)).map(({ hint }) => hint),
        ['add `image: "debian-12"` to `storage`', 'add `image: "debian-12"` to `stores.mongodb`'],
      );
    assert.deepEqual(await check(stack({ image: "debian-12" })), []);
  });

  test("deployed storage keeps its release, with a warning if that is Debian 13", async (t) => {
    const warn = t.mock.method(pulumi.log, "warn", () => Promise.resolve());
    const on = (image: string) => ({ image, storage: { size: 1 } });
    const warnings = () => warn.mock.calls.map((call) => String(call.arguments[0])).join("\n");
    assert.deepEqual(await check(on("next"), on("debian-12")), []);
    assert.deepEqual(problemPaths(await check(on("next"), on("debian-12"), ["dev-storage-dc1"])), ["storage.image"]);
    assert.deepEqual(await check(on("next"), on("deleted"), ["dev-storage-dc1"]), []);
    assert.doesNotMatch(warnings(), /Debian 13/);
    assert.deepEqual(await check(on("next"), on("next"), ["dev-storage-dc1"]), []);
    assert.match(warnings(), /run Debian 13, where the storage cannot fail over/);
  });

  test("a leaderTtl below 20 is refused only if the database servers use Debian 13", async () => {
    const on = (image: string, leaderTtl: number) => ({ image, database: { engine: "postgresql", leaderTtl } });
    assert.deepEqual(problemPaths(await check(on("next", 19))), ["database.leaderTtl"]);
    assert.deepEqual(problemPaths(await check(on("next", 8), on("next", 20))), ["database.leaderTtl"]);
    assert.deepEqual(await check(on("next", 20)), []);
    assert.deepEqual(await check(on("next", 8), on("debian-12", 8)), []);
  });
});
