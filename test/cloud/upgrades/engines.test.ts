import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ELASTICSEARCH_8, serveRepository } from "../../support/vendor-packages/repository.ts";
import { appShellIn } from "../harness/application.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { assertPeerPortsClosed, readStorePasswords, upWithoutLeaks } from "../harness/storeAccess.ts";
import { CLIENT, openTestStack, relaxedTimers, stackFile } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { checkOutRelease } from "./checkOutRelease.ts";
import { readSecretChecksums } from "./readSecretChecksums.ts";
import { finishUpgradeWithPatch } from "./testUpgradeFrom.ts";

const STORES = ["redis", "mongodb", "elasticsearch"];

describe(`a cluster with PostgreSQL and ${STORES.join(", ")} that 0.3.0 built`, () => {
  const { checkout, folder } = checkOutRelease("4de125c0");
  after(() => removeLeftovers());

  test("the upgrade replaces no server, changes no secret, fails no request and loses no write", async (t) => {
    const file = stackFile(checkout)
      .set("image", "debian-12") // the only release with MongoDB
      .set("database", { engine: "postgresql", ...relaxedTimers({ leaderTtl: 20 }) })
      .set("stores", { redis: relaxedTimers({ downAfter: 3000 }) })
      .set("appServers.app.uses", STORES);
    for (const name of ["mongodb", "elasticsearch"] as const) {
      const { keys, close } = await serveRepository(name, CLIENT.ipv4, buildLabClientCommand);
      t.after(close);
      file.set(`stores.${name}`, { ...keys, ...relaxedTimers({ downAfter: 15_000 }) });
    }
    file.set("stores.elasticsearch.version", ELASTICSEARCH_8);
    await (await openTestStack(file, folder, checkout)).up();
    const built = await snapshotServers();
    const checksums = await readSecretChecksums();

    const stack = await openTestStack(file, folder);
    const readPasswords = async () => (await Promise.all(STORES.map(readStorePasswords))).flat();
    const writing = async ([name, ...others]: string[]): Promise<void> => {
      if (name === undefined)
        await withoutFailedRequests(t, () => upWithoutLeaks(stack, readPasswords), { path: "/", perSecond: 1 });
      else assert.equal(await countLostWrites(t, name, appShellIn("dc1"), () => writing(others)), 0, name);
    };
    await writing(STORES);
    assert.deepEqual(await snapshotServers(), built);
    assert.deepEqual(new Set(checksums).difference(new Set(await readSecretChecksums())), new Set());
    for (const name of STORES) await assertPeerPortsClosed(name);
    await stack.up(["--expect-no-changes"]);
    await finishUpgradeWithPatch(t, stack, "postgresql");
    await new Verifier(stack).waitUntilClean();
  });
});
