import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { getStoreDefinition } from "../../../core/tiers/store/stores.ts";
import { PUBLIC_KEY } from "../../support/vendors.ts";
import {
  type Repository,
  serveRepository,
  type VendorStoreName,
  VERSIONS,
} from "../../support/vendor-packages/repository.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";
import { assertDone } from "./databases.ts";
import { runSyncOrThrow } from "./shell.ts";
import { Site } from "./site.ts";
import { ALL_SERVERS, TEST_SECRETS, StoreServers } from "./stores.ts";

const MIRROR = "198.51.100.250";

/** Deploys a store from a vendor repository before a file's tests, and returns the tests that such stores share. */
export function setUpVendorStore(name: VendorStoreName, keys: object = {}) {
  let site: Site, repository: Repository, store: StoreServers;
  const { unit } = getStoreDefinition(name).daemons[0]!;

  before(async () => {
    site = Site.open(name === "mongodb" ? { image: "debian-12", hasOwnDisks: true } : {});
    const namespace = site.addNamespace("mirror", ["internal"]);
    runSyncOrThrow("ip", "-n", namespace, "address", "add", `${MIRROR}/26`, "dev", "eth0");
    repository = await serveRepository(name, MIRROR, (...command) => ["ip", ["netns", "exec", namespace, ...command]]);
    store = await new StoreServers(site, name, { ...repository.keys, ...keys }).build();
  });
  after(() => {
    repository.close();
    site.close();
  });

  const assertNoWriteLoss = async (t: TestContext, action: (writes: () => Promise<void>) => Promise<unknown>) =>
    assert.equal(await countLostWrites(t, name, store.runAsClient, action), 0);

  async function upgrade(t: TestContext, version: string): Promise<void> {
    store.keys = { ...store.keys, version };
    await assertNoWriteLoss(t, async () => {
      for (const at of ALL_SERVERS) assertDone(await store.push(at));
    });
    const installed = `dpkg-query -W -f='\${Version}' ${getStoreDefinition(name).vendorAptRepository!.package}`;
    for (const each of store.servers) assert.equal(await each.output(installed), version);
  }

  return {
    store: () => store,
    upgrade,

    /** @param reads checks whether an application can log in with that password version */
    testMaintenance: (reads: (version: number) => Promise<boolean>): void => {
      test("no password appears in logs, process lists or world-readable files, and a second push changes nothing", async () => {
        const exposedText = await store.servers[1]!.output(
          `journalctl -q; ps axww; runuser -u nobody -- grep -rsI . /var/lib/${name} /var/log /run/${name} /etc/*ha-cluster /var/lib/ha-cluster || :`,
        );
        assert.match(exposedText, /-ha-cluster\/.*198\.51\.100\./);
        for (const account of ["clients", "peers"] as const)
          assert.ok(!exposedText.includes(TEST_SECRETS.storePassword(name, account)));
        assert.match(assertDone(await store.push(1)).stdout, /nothing to change/);
      });

      test("a wrong repository key, an unreachable repository and a missing version are refused without changes", async () => {
        const [good, pid] = [store.keys, () => store.servers[0]!.output(`systemctl show -p MainPID ${unit}`)];
        const running = await pid();
        for (const [bad, pattern] of [
          [{ repositoryKey: PUBLIC_KEY }, /NO_PUBKEY[^]*repositoryKey/],
          [{ repository: `http://${MIRROR}:1` }, /cannot read the repository/],
          [{ version: `${VERSIONS[name][1]}0` }, /was not found/],
        ] as const) {
          store.keys = { ...good, ...bad };
          const { stderr } = await store.push(0).finally(() => (store.keys = good));
          assert.match(stderr, /refused, nothing was touched/);
          assert.match(stderr, pattern);
        }
        assert.equal(await pid(), running);
      });

      test("password rotation loses no write, and a restarted server rejoins with the new passwords", async (t) => {
        await assertNoWriteLoss(t, () => store.acceptPasswordVersions(1, 2));
        store.version = 2;
        await assertNoWriteLoss(t, async () => {
          for (const at of ALL_SERVERS) await store.pushSecrets(at);
          assert.deepEqual([await reads(1), await reads(2)], [true, true]);
          await store.acceptPasswordVersions();
        });
        assert.deepEqual([await reads(1), await reads(2)], [false, true]);
        await store.servers[0]!.output(`systemctl restart ${unit}`);
        await store.waitForWriter();
      });

      test("decommissioning is refused while a peer is down, and a push restarts that peer", async () => {
        await store.servers[1]!.output(`systemctl stop ${unit}`);
        const { stderr } = await store.servers[0]!.run("/opt/ha-cluster/farewell.sh store");
        assert.match(stderr, /while a peer is unhealthy:\n.* does not answer/);
        assert.match(assertDone(await store.push(1)).stdout, /configuration reapplied/);
      });

      test("a rolling upgrade to a new version loses no write", async (t) => {
        for (const version of VERSIONS[name].slice(1, 1 + FAULT_ROUNDS)) await upgrade(t, version);
        assert.match(assertDone(await store.push(0)).stdout, /nothing to change/);
      });

      test("a recreated bootstrap server copies its peers' data, even if it is allowed to bootstrap", async (t) => {
        await assertNoWriteLoss(t, async () => {
          store.servers[0]!.powerOff();
          await (await store.createServer(0, "store-new")).output("/opt/ha-cluster/store-founding.sh");
          assertDone(await store.push(0));
        });
        await store.waitForWriter();
        assert.ok(await reads(store.version));
      });

      test("the data survives removing a datacenter and recreating both remaining servers", async () => {
        await store.shrinkToTwoDatacenters();
        for (const at of [0, 1]) {
          await store.servers[at]!.output("/opt/ha-cluster/farewell.sh store");
          store.servers[at]!.powerOff();
          await store.createServer(at, `store-of-two${at}`);
          assertDone(await store.push(at));
        }
        await store.waitForWriter();
        assert.ok(await reads(store.version));
      });
    },
  };
}
