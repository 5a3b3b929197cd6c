import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { WITH_WITNESS } from "../../support/specs.ts";
import { Site } from "../harness/site.ts";
import { UpgradeSite } from "./UpgradeSite.ts";

const [FIRST, SECOND, WITNESS] = [0, 1, 2];

describe("upgrading two PostgreSQL servers and a witness, with TLS and without backups", () => {
  let site: Site;
  let world: UpgradeSite;

  before(async () => {
    site = Site.open({ image: "debian-12" });
    world = new UpgradeSite(site, WITH_WITNESS);
    world.cluster.keys = { tls: "required" };
    await world.cluster.bootstrap();
    await world.waitUntilServing();
    assert.equal(await world.query("CREATE TABLE kept AS SELECT 15"), "");
  });
  after(() => site.close());

  test("if the only upgraded server is lost, the old one takes over again, and Debian 12 can rejoin", async () => {
    await world.recreate(FIRST, "debian-13");
    await world.upgrade();
    const upgraded = world.cluster.servers[FIRST]!;
    upgraded.powerOff();
    world.unreachable = [upgraded.name];
    await assert.rejects(world.rollBack({ isDeleted: true }), /LOSES EVERY WRITE/);
    await world.rollBack({ discard: true, isDeleted: true });
    await world.recreate(FIRST, "debian-12");
    await world.waitUntilServing();
    assert.match(await world.query("TABLE kept; SHOW server_version"), /^15\n15\./);
  });

  test("the upgrade loses no write, and the recreated witness votes in a failover", async (t) => {
    const lost = await countLostWrites(t, "postgresql", world.cluster.runAsClient, async (writes) => {
      await world.recreate(FIRST, "debian-13");
      await world.upgrade();
      for (const at of [SECOND, WITNESS]) await world.recreate(at, "debian-13");
      await writes();
      world.cluster.servers[await world.cluster.waitForWriter()]!.powerOff();
    });
    assert.equal(lost, 0);
    assert.match(await world.query("TABLE kept; SHOW server_version"), /^15\n17\./);
  });
});
