import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { appShellIn } from "../harness/application.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { CLIENT, openTestStack, relaxedTimers, stackFile } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { serveRepository } from "../../support/vendor-packages/repository.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { checkOutRelease } from "./checkOutRelease.ts";
import { readSecretChecksums } from "./readSecretChecksums.ts";
import { finishUpgradeWithPatch } from "./testUpgradeFrom.ts";
import { assertPeerPortsClosed, readStorePasswords, upWithoutLeaks } from "../harness/storeAccess.ts";
import { removeLeftovers } from "../harness/leftovers.ts";

const STORES = ["redis", "mongodb", "elasticsearch"];

for (const release of ["1ccc81ab", "65dddb98"])
  describe(`a cluster with PostgreSQL and ${STORES.join(", ")} that ${release} built`, () => {
    const { checkout, folder } = checkOutRelease(release);
    after(() => removeLeftovers());

    test("the upgrade replaces no server, changes no secret and loses no write", async (t) => {
      const file = stackFile(checkout)
        .set("database", { engine: "postgresql", ...relaxedTimers({ leaderTtl: 20 }) })
        .set("stores", { redis: relaxedTimers({ downAfter: 3000 }) })
        .set("appServers.app.uses", STORES);
      for (const name of ["mongodb", "elasticsearch"] as const) {
        const { keys, close } = await serveRepository(name, CLIENT.ipv4, buildLabClientCommand);
        t.after(close);
        file.set(`stores.${name}`, { ...keys, ...relaxedTimers({ downAfter: 15_000 }) });
      }
      await (await openTestStack(file, folder, checkout)).up();
      const built = await snapshotServers();
      const checksums = await readSecretChecksums();

      // The upgrade also moves Redis and MongoDB to their current default timers.
      file.set("stores.redis", {}).set("stores.mongodb.downAfter", 10_000);
      const stack = await openTestStack(file, folder);
      const readPasswords = async () => (await Promise.all(STORES.map(readStorePasswords))).flat();
      const writing = async ([name, ...others]: string[]): Promise<void> => {
        if (name === undefined) await upWithoutLeaks(stack, readPasswords);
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
