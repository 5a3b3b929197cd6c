import assert from "node:assert/strict";
import { before, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import type { CloudSession } from "../../../../clients/openstack/session.ts";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../core/diff/change.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { checkCinderVolumes } from "../../../../program/checks/volumes.ts";
import {
  BOOKWORM,
  findCloudProblems,
  installCloudMocks,
  problemPaths,
  setMockImages,
  TRIXIE,
} from "../../../support/mockCloud.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

before(installCloudMocks);

const RESPONSES: Record<string, object> = {
  "os-availability-zone": {
    availabilityZoneInfo: ["dc1", "dc2"].map((zoneName) => ({ zoneName, zoneState: { available: true } })),
  },
  types: { volume_types: [{ name: "ssd" }] },
  "os-quota-sets/p?usage=true": {
    quota_set: {
      gigabytes: { limit: 100, in_use: 70, reserved: 10 },
      volumes_ssd: { limit: 1, in_use: 0, reserved: 0 },
    },
  },
};
const session = {
  projectId: "p",
  endpoint: () => "cinder",
  read: (_: string, path: string) => Promise.resolve(RESPONSES[path]),
} as unknown as CloudSession;

async function check(storage: object, deployedSize = 0, cloud = session, mayRepair: string[] = []): Promise<string[]> {
  const plan = createPlan(specOf(dualStack({ storage })));
  const deployed = {
    ...parseDeployedState(deployedSize > 0 ? stateOf(plan) : []),
    volumeSizes: { "storage-dc1": deployedSize, "storage-dc2": deployedSize },
  };
  const change = computeClusterChange(plan, deployed, { ...NO_OPERATOR_OVERRIDES, mayRepair });
  return problemPaths(await checkCinderVolumes(plan, deployed, change, () => Promise.resolve(cloud)));
}

test("storage is refused in a cloud without Cinder", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  assert.deepEqual(problemPaths(await findCloudProblems({ storage: { size: 1 } })), ["storage"]);
});

test("storage is refused if the catalog lists Cinder only as block-storage, unless no volume is changed or attached", async () => {
  const cloud = Object.create(session) as CloudSession;
  cloud.endpoint = (type) => (type === "block-storage" ? "cinder" : "");
  assert.deepEqual(await check({ size: 2 }, 0, cloud), ["storage"]);
  assert.deepEqual(await check({ size: 2 }, 1, cloud), ["storage"]);
  assert.deepEqual(await check({ size: 2 }, 2, cloud), []);
  assert.deepEqual(await check({ size: 2 }, 2, cloud, ["dev-storage-dc1"]), ["storage"]);
  assert.deepEqual(await check({ size: 2 }, 2, cloud, ["dev-storage-dc3", "dev-db-dc1"]), []);
});

test("new boot volumes cause a warning if Cinder lacks several of their servers' zones", async (t) => {
  const warn = t.mock.method(pulumi.log, "warn", () => Promise.resolve());
  const create = (datacenters: object) => {
    const plan = createPlan(specOf(dualStack({ datacenters, loadBalancers: { bootVolume: { size: 5 } } })));
    const deployed = parseDeployedState([]);
    return checkCinderVolumes(plan, deployed, computeClusterChange(plan, deployed), () => Promise.resolve(session));
  };
  await create({ dc1: {}, dc2: {}, dc3: {} });
  assert.equal(warn.mock.callCount(), 0);
  await create({ dc1: {}, dc2: { availabilityZone: "b" }, dc3: {} });
  assert.match(warn.mock.calls[0]!.arguments[0]!, /loadBalancers\.bootVolume\s+Cinder lacks the zones `b`.*`dc3`/);
});

test("an unknown zone or type is refused only for new volumes", async () => {
  const storage = { size: 2, volumeZone: "nova", volumeType: "hdd" };
  assert.deepEqual(await check(storage), ["storage.volumeZone", "storage.volumeType"]);
  assert.deepEqual(await check(storage, 1), []);
});

test("the quota must cover both new volumes, or their growth", async () => {
  assert.deepEqual(await check({ size: 10 }), []);
  assert.deepEqual(await check({ size: 11 }), ["(quota of gigabytes)"]);
  assert.deepEqual(await check({ size: 1, volumeType: "ssd" }), ["(quota of volumes_ssd)"]);
  assert.deepEqual(await check({ size: 40, volumeType: "ssd" }, 30), []);
  assert.deepEqual(await check({ size: 41 }, 30), ["(quota of gigabytes)"]);
});
