import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { storeOf } from "../../../core/tiers/store/stores";
import { PUBLIC_KEY } from "../../support/vendors";
import { type Repository, serveRepository, type Vendored, VERSIONS } from "../../vendors/repository";
import { lostWrites } from "../../monitors/writes";
import { assertDone } from "./databases";
import { must } from "./shell";
import { Site } from "./site";
import { ALL, DERIVED, StoreServers } from "./stores";

const MIRROR = "198.51.100.250";

/** Builds a store of a vendor's before the tests of a file, and has the tests that are the same for all of them. */
export function vendored(name: Vendored, keys: object = {}) {
  let site: Site, repository: Repository, store: StoreServers;
  const { unit } = storeOf(name).daemons[0]!;

  before(async () => {
    site = Site.open();
    const namespace = site.addNamespace("mirror", ["internal"]);
    must("ip", "-n", namespace, "address", "add", `${MIRROR}/26`, "dev", "eth0");
    repository = await serveRepository(name, MIRROR, (...command) => ["ip", ["netns", "exec", namespace, ...command]]);
    store = await new StoreServers(site, name, { ...repository.keys, ...keys }).build();
  });
  after(() => {
    repository.close();
    site.close();
  });

  const losesNothing = async (t: TestContext, happens: (writes: () => Promise<void>) => Promise<unknown>) =>
    assert.equal(await lostWrites(t, name, store.client, happens), 0);

  async function upgrade(t: TestContext, version: string): Promise<void> {
    store.keys = { ...store.keys, version };
    await losesNothing(t, async () => {
      for (const at of ALL) assertDone(await store.push(at));
    });
    const installed = `dpkg-query -W -f='\${Version}' ${storeOf(name).vendor!.package}`;
    for (const each of store.servers) assert.equal(await each.output(installed), version);
  }

  return {
    store: () => store,

    survivesUpgrades: (): void => {
      test("all are updated in turn, three times", async (t) => {
        for (const version of VERSIONS[name].slice(1)) await upgrade(t, version);
      });
    },

    /** @param reads whether an application with that version's password is let in */
    isKept: (reads: (version: number) => Promise<boolean>): void => {
      test("no password lies open, and a second push has nothing to do", async () => {
        const open = await store.servers[1]!.output(
          `journalctl -q; ps axww; runuser -u nobody -- grep -rsI . /var/lib/${name} /var/log /run/${name} /etc/*ha-cluster /var/lib/ha-cluster || :`,
        );
        assert.match(open, /-ha-cluster\/.*198\.51\.100\./);
        for (const whose of ["clients", "peers"] as const)
          assert.ok(!open.includes(DERIVED.storePassword(name, whose)));
        assert.match(assertDone(await store.push(1)).stdout, /nothing to change/);
      });

      test("a key that is not the repository's, a repository that is not there and a version that it lacks touch nothing", async () => {
        const [good, pid] = [store.keys, () => store.servers[0]!.output(`systemctl show -p MainPID ${unit}`)];
        const running = await pid();
        for (const [bad, words] of [
          [{ repositoryKey: PUBLIC_KEY }, /NO_PUBKEY[^]*repositoryKey/],
          [{ repository: `http://${MIRROR}:1` }, /can't read the repository/],
          [{ version: `${VERSIONS[name][1]}0` }, /was not found/],
        ] as const) {
          store.keys = { ...good, ...bad };
          const { stderr } = await store.push(0).finally(() => (store.keys = good));
          assert.match(stderr, /refused, nothing was touched/);
          assert.match(stderr, words);
        }
        assert.equal(await pid(), running);
      });

      test("passwords are turned over while it is written to, and a server comes back with the new ones", async (t) => {
        await losesNothing(t, () => store.accept(1, 2));
        store.version = 2;
        await losesNothing(t, async () => {
          for (const at of ALL) await store.pushSecrets(at);
          assert.deepEqual([await reads(1), await reads(2)], [true, true]);
          await store.accept();
        });
        assert.deepEqual([await reads(1), await reads(2)], [false, true]);
        await store.servers[0]!.output(`systemctl restart ${unit}`);
        await store.writer();
      });

      test("nobody stops while another one is away, and a push brings that back", async () => {
        await store.servers[1]!.output(`systemctl stop ${unit}`);
        const { stderr } = await store.servers[0]!.run("/opt/ha-cluster/farewell.sh store");
        assert.match(stderr, /can't do without it:\n.* does not answer/);
        assert.match(assertDone(await store.push(1)).stdout, /in force again/);
      });

      test("another version comes to one after the other, and loses no write", async (t) => {
        await upgrade(t, VERSIONS[name][1]);
        assert.match(assertDone(await store.push(0)).stdout, /nothing to change/);
      });

      test("an empty machine in the founder's place takes the others' data, even with leave to found", async (t) => {
        await losesNothing(t, async () => {
          store.servers[0]!.powerOff();
          await (await store.make(0, "store-new")).output("/opt/ha-cluster/store-founding.sh");
          assertDone(await store.push(0));
        });
        await store.writer();
        assert.ok(await reads(store.version));
      });

      test("a datacenter leaves, and each of the two that stay is made anew: the data are there", async () => {
        await store.becomeTwo();
        for (const at of [0, 1]) {
          await store.servers[at]!.output("/opt/ha-cluster/farewell.sh store");
          store.servers[at]!.powerOff();
          await store.make(at, `store-of-two${at}`);
          assertDone(await store.push(at));
        }
        await store.writer();
        assert.ok(await reads(store.version));
      });
    },
  };
}
