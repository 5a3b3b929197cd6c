import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { WITH_WITNESS } from "../../support/specs.ts";
import { Site } from "../harness/site.ts";
import { UpgradeSite } from "./UpgradeSite.ts";

const FIRST = 0;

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
});
