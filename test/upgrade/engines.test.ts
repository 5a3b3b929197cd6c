import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { buildLabClientCommand } from "../../clients/lab/lab";
import { applicationIn } from "../lab/application";
import { servers } from "../lab/deployedResources";
import { CLIENT, open, patient, stackFile } from "../lab/support";
import { unnoticed } from "../lab/withoutFailedRequests";
import { Verifier } from "../lab/verifier";
import { serveRepository } from "../vendors/repository";
import { lostWrites } from "../monitors/writes";
import { earlier } from "./checkOutRelease";
import { readSecretChecksums } from "./readSecretChecksums";

const RELEASE = "1ccc81ab";
const STORES = ["redis", "mongodb", "elasticsearch"];

describe(`a cluster with PostgreSQL and ${STORES.join(", ")} that ${RELEASE} built`, () => {
  const { checkout, folder } = earlier(RELEASE);

  test("the upgrade replaces no server, changes no secret, fails no request and loses no write", async (t) => {
    const file = stackFile(checkout)
      .set("database", { engine: "postgresql", ...patient({ leaderTtl: 20 }) })
      .set("stores", { redis: patient({ downAfter: 3000 }) })
      .set("appServers.app.uses", STORES);
    for (const name of ["mongodb", "elasticsearch"] as const) {
      const { keys, close } = await serveRepository(name, CLIENT.ipv4, buildLabClientCommand);
      t.after(close);
      file.set(`stores.${name}`, { ...keys, ...patient({ downAfter: 15_000 }) });
    }
    await (await open(file, folder, checkout)).up();
    const built = await servers();
    const checksums = await readSecretChecksums();

    const stack = await open(file, folder);
    const writing = async ([name, ...others]: string[]): Promise<void> => {
      if (name === undefined) await unnoticed(t, () => stack.up(), { path: "/", perSecond: 1 });
      else assert.equal(await lostWrites(t, name, applicationIn("dc1"), () => writing(others)), 0, name);
    };
    await writing(STORES);
    assert.deepEqual(await servers(), built);
    assert.deepEqual(await readSecretChecksums(), checksums);
    await stack.up(["--expect-no-changes"]);
    await new Verifier(stack).clean();
  });
});
