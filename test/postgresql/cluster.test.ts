import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { fromClient } from "../../harness/http";
import { applicationIn, loseWritersDatacenter } from "../lab/application";
import { localRepository } from "../../harness/packages";
import { Fleet } from "../../operate/fleet";
import { healthOf } from "../../operate/measure/health";
import { upInSecret } from "../lab/closed";
import { drillWriter } from "../lab/drilled";
import { removeLeftovers } from "../lab/leftovers";
import { servers } from "../lab/standing";
import { cluster, INTERNAL_VIP, lab, open, patient, stackFile, verb } from "../lab/support";
import { unnoticed } from "../lab/unnoticed";
import { Verifier } from "../lab/verifier";
import { temporaryFolder } from "../support/folder";
import { lostWrites } from "../witnesses/writes";

describe("a cluster with PostgreSQL", () => {
  const folder = temporaryFolder();
  const file = stackFile().set("database", { engine: "postgresql", ...patient({ leaderTtl: 20 }) });
  const opened = () => open(file, folder.path);
  const up = async (...options: string[]) => (await opened()).up(options);
  const clean = async () => new Verifier(await opened()).clean();
  const asApplication = applicationIn("dc1");
  const does = async (name: string, ...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await verb(name, await opened(), ...words);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  const kept = async () => assert.equal((await fromClient(lab, cluster.url("ipv4", "/rows/first"))).status, 200);

  before(() => removeLeftovers());
  after(async () => {
    folder.remove();
    await removeLeftovers();
  });

  test("is built by one run; verify and drill find all well", async (t) => {
    await upInSecret(await opened(), async () => [await asApplication("echo $DATABASE_PASSWORD")]);
    await cluster.rowAcrossDatacenters("first");
    await clean();
    const fleet = await Fleet.open(await opened());
    t.after(() => fleet.close());
    assert.deepEqual((await healthOf(fleet, [{ address: INTERNAL_VIP, kind: "internal" }])).problems, []);
    await up("--expect-no-changes");
  });

  test("its writer is drilled, and no write is lost", async (t) => drillWriter(t, await opened(), "database"));

  test("its writer's datacenter loses its power", async (t) => loseWritersDatacenter(t, await opened(), "postgresql"));

  test("gets another password, and becomes strict, while every request writes", async (t) => {
    const [user, password] = (await asApplication("echo $DATABASE_USER $DATABASE_PASSWORD")).trim().split(" ");
    file.set("secretVersions", { databasePassword: 2 }).set("database.strict", true);
    await unnoticed(t, () => up(), { path: "/" });
    const psql = `PGPASSWORD=${password!} psql -Xw -h $DATABASE_HOST -U ${user!} app -c '' 2>&1 || :`;
    assert.match(await asApplication(psql), /authentication failed/);
    assert.ok(!(await (await opened()).must(["stack", "export", "--stack", "test"])).includes(password!));
  });

  test("its founder, which writes, is made anew, and no write is lost", async (t) => {
    assert.equal(await lostWrites(t, "postgresql", asApplication, () => does("replace", "--yes", "db-dc3")), 0);
    await kept();
  });

  test("a daemon that somebody stopped is found and mended", async () => {
    await lab.on("test-db-dc3", "systemctl stop patroni");
    const fleet = await Fleet.open(await opened());
    const { problems } = await healthOf(fleet, [{ address: INTERNAL_VIP, kind: "internal" }]).finally(() =>
      fleet.close(),
    );
    assert.match(problems.join(), /test-db-dc3 does not do its part/);
    const drain = await verb("server", await opened(), "drain", "db-dc3");
    assert.match(drain.stderr, /elect their writer/);
    assert.match(await does("verify", "--repair"), /PostgreSQL.*does not answer/s);
  });

  test("all databases reboot in turn, and no write is lost", async (t) => {
    for (const name of cluster.databases) await lab.on(name, localRepository([]));
    const patch = () => does("patch", "--reboot", "always", "--yes", "--only", "db-dc1", "db-dc2", "db-dc3");
    assert.equal(await lostWrites(t, "postgresql", asApplication, patch), 0);
    await clean();
  });

  test("a datacenter leaves, and comes back", async () => {
    const risk = { acceptedBy: "the tests", on: "2026-12-26" };
    file.delete("database.strict");
    file.set("datacenters", { dc1: {}, dc2: {} }).set("quorumRisk", risk).set("mayDelete", ["db-dc3"]);
    await up();
    assert.equal((await servers()).size, 6);
    await kept();
    file.set("datacenters", { dc1: {}, dc2: {}, dc3: {} }).delete("quorumRisk").delete("mayDelete");
    await up();
    await clean();
  });
});
