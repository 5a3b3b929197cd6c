import assert from "node:assert/strict";
import { before, beforeEach, test } from "node:test";
import type { CloudSession } from "../../../../clients/openstack/session.ts";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { createPlan, listServers } from "../../../../core/plan/plan.ts";
import {
  BOOKWORM,
  cloud,
  defaultClusterState,
  findCloudProblems,
  installCloudMocks,
  problemPaths,
  session,
  setMockImages,
} from "../../../support/mockCloud.ts";
import { stateOf } from "../../../support/state.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

before(installCloudMocks);
beforeEach(() => setMockImages(BOOKWORM, BOOKWORM));

const CINDER_RESPONSES: Partial<Record<string, object>> = {
  types: { volume_types: [{ name: "ssd" }] },
  "os-quota-sets/p?usage=true": { quota_set: { gigabytes: { limit: 100, in_use: 70, reserved: 0 } } },
};
const sessionWithCinder = {
  projectId: "p",
  endpoint: () => "cinder",
  read: async (service: string, path: string) => CINDER_RESPONSES[path] ?? (await session.read<object>(service, path)),
} as unknown as CloudSession;

const check = async (changes: Parameters<typeof dualStack>[0], state: StateResource[] = []): Promise<string[]> =>
  problemPaths(await findCloudProblems(changes, state, () => Promise.resolve(sessionWithCinder)));

/** A deployed cluster whose databases have boot volumes of 20 GiB. */
function stateWithBootVolumes({ keep = false } = {}): StateResource[] {
  const allMetadata = {
    "ha-cluster-boot-volume": JSON.stringify({ size: 20, keep }),
    "ha-cluster-image": "debian-12",
    "ha-cluster-image-id": "id-of-debian-12",
  };
  return defaultClusterState().map((each) =>
    each.urn.includes("Instance::db-")
      ? { ...each, outputs: { ...each.outputs, imageName: "", imageId: "", allMetadata } }
      : each,
  );
}

test("each role gets its own boot volume", () => {
  const sized = (size: number) => ({ bootVolume: { size } });
  const stack = dualStack({
    loadBalancers: sized(5),
    database: sized(6),
    appServers: { app: sized(7) },
    stores: { redis: sized(8) },
    storage: { size: 1, ...sized(9) },
  });
  assert.deepEqual(
    Object.fromEntries(listServers(createPlan(specOf(stack))).map(({ role, bootVolume }) => [role, bootVolume?.size])),
    { "load-balancer": 5, database: 6, "app-server": 7, store: 8, storage: 9 },
  );
});

test("a changed boot volume recreates only the servers in mayReplace", () => {
  const listReplaced = (database: object): string[] =>
    computeClusterChange(createPlan(specOf(dualStack({ database }))), parseDeployedState(stateWithBootVolumes()), {
      mayDelete: [],
      mayReplace: ["db-dc1"],
      mayRepair: [],
    }).replaced.map(({ planned, reasons }) => `${planned.id}: ${reasons.join()}`);
  assert.deepEqual(listReplaced({ bootVolume: { size: 20 } }), []);
  assert.deepEqual(listReplaced({ bootVolume: { size: 30 } }), []);
  assert.deepEqual(listReplaced({ bootVolume: { size: 10 } }), ["db-dc1: 20 GiB boot volume to 10 GiB boot volume"]);
  assert.deepEqual(listReplaced({}), ["db-dc1: 20 GiB boot volume to local disk"]);
});

test("a boot volume grows until Nova has recorded the new size, but not during a repair", () => {
  const listGrowing = (bootVolumeSizes: Record<string, number>, mayRepair: string[] = []): string[] =>
    computeClusterChange(
      createPlan(specOf(dualStack({ database: { bootVolume: { size: 30 } } }))),
      parseDeployedState(stateWithBootVolumes()),
      { mayDelete: [], mayReplace: [], mayRepair },
      { images: {}, zones: {}, bootVolumeSizes },
    ).growing.map(({ planned }) => planned.id);
  assert.deepEqual(listGrowing({}).sort(), ["db-dc1", "db-dc2", "db-dc3"]);
  assert.deepEqual(listGrowing({ "db-dc1": 30, "db-dc2": 40 }), ["db-dc3"]);
  assert.deepEqual(listGrowing({}, ["acme-db-dc1"]), []);
});

test("a diskless flavor needs a boot volume, also for a resize", async () => {
  const database = { flavor: "diskless", bootVolume: { size: 10 } };
  assert.deepEqual(await check({ database: { flavor: "diskless" } }), ["database.flavor"]);
  assert.deepEqual(await check({ database }), []);
  assert.deepEqual(await check({ database }, defaultClusterState()), ["database.flavor"]);
  assert.deepEqual(await check({ database }, stateWithBootVolumes()), []);
});

test("a diskless flavor that deployed servers use without a volume stays allowed", async () => {
  const withApps = (perDatacenter: number) => ({ appServers: { app: { flavor: "diskless", perDatacenter } } });
  assert.deepEqual(await check(withApps(2), stateOf(createPlan(specOf(dualStack(withApps(1)))))), []);
});

test("a boot volume needs Cinder, a known type and the image's minimum size", async () => {
  const database = { bootVolume: { size: 5, type: "hdd" } };
  assert.deepEqual(problemPaths(await findCloudProblems({ database }, [])), ["database.bootVolume"]);
  cloud.images["debian-12"]!.minDiskGb = 8;
  assert.deepEqual(await check({ database }), ["database.bootVolume.size", "database.bootVolume.type"]);
});

test("the quota must cover new boot volumes, minus those that are deleted first", async () => {
  assert.deepEqual(await check({ database: { bootVolume: { size: 11 } } }), ["(quota of gigabytes)"]);
  const sized = (size: number) => ({ database: { bootVolume: { size } } });
  assert.deepEqual(await check(sized(30), stateWithBootVolumes()), []);
  assert.deepEqual(await check(sized(31), stateWithBootVolumes()), ["(quota of gigabytes)"]);
  const smaller = { ...sized(19), mayReplace: ["db-dc1", "db-dc2"] };
  assert.deepEqual(await check(smaller, stateWithBootVolumes()), []);
  assert.deepEqual(await check(smaller, stateWithBootVolumes({ keep: true })), ["(quota of gigabytes)"]);
});

test("an Ubuntu image is refused unless the cluster already runs it", async () => {
  setMockImages({ os_distro: "ubuntu" }, BOOKWORM);
  cloud.images["Ubuntu 24.04"] = { id: "without-properties" };
  assert.deepEqual(await check({}), ["loadBalancers.image"]);
  assert.deepEqual(await check({ image: "next", database: { image: "Ubuntu 24.04" } }), ["database.image"]);
  assert.deepEqual(await check({ appServers: { app: { perDatacenter: 2 } } }, defaultClusterState()), []);
});

test("before Debian 13, a genericcloud image is refused if its config drive would use SATA", async () => {
  const checkImage = (image: string, properties: Record<string, string>): Promise<string[]> => {
    cloud.images[image] = { id: "id", properties };
    return check({ database: { image } });
  };
  assert.deepEqual(await checkImage("genericcloud", { hw_machine_type: "q35" }), ["database.image"]);
  assert.deepEqual(await checkImage("genericcloud", { hw_machine_type: "q35", hw_cdrom_bus: "scsi" }), []);
  assert.deepEqual(await checkImage("debian-12-genericcloud", { hw_cdrom_bus: "sata" }), ["database.image"]);
  assert.deepEqual(await checkImage("debian-13-genericcloud", { hw_cdrom_bus: "sata" }), []);
  assert.deepEqual(await checkImage("generic", { hw_machine_type: "q35" }), []);
});
