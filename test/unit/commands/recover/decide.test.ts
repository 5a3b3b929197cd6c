import assert from "node:assert/strict";
import { test } from "node:test";
import type { CinderVolume } from "../../../../clients/openstack/cinder.ts";
import { describeRecoveryPlan, reconcileStateWithCloud } from "../../../../commands/recover/decide.ts";
import { emptyInventory } from "./interruptedRun.ts";

const inputs = { name: "acme-storage-dc1-data", description: "ha-cluster acme" };
const VOLUME = { urn: "urn::volume", type: "openstack:blockstorage/volume:Volume", inputs };
const ATTACHMENT = {
  urn: "urn::attachment",
  type: "openstack:compute/volumeAttach:VolumeAttach",
  inputs: { instanceId: "s", volumeId: "v" },
};
const listed: CinderVolume = { ...inputs, id: "v", status: "in-use", attachments: [{ server_id: "s" }] };

const reconcile = (...volumes: CinderVolume[]) =>
  reconcileStateWithCloud({}, { ...emptyInventory(), volumes }, [VOLUME, ATTACHMENT]);
const listImportedIds = (...volumes: CinderVolume[]) => reconcile(...volumes).adopted.map(({ id }) => id);

test("only the cluster's own volume and attachment are imported", () => {
  assert.deepEqual(listImportedIds(listed, { ...listed, id: "other", description: null }), ["v", "s/v"]);
  assert.deepEqual(listImportedIds({ ...listed, attachments: [{ server_id: "other" }] }), ["v"]);
});

test("the operator chooses between two matching volumes, without deleting either", () => {
  assert.match(
    describeRecoveryPlan(reconcile(listed, { ...listed, id: "w" })).join(),
    /\(v, w\)\. Each may hold data\. Rename/,
  );
});

test("while Cinder is down, known volumes stay in the state, and the search for a volume fails", () => {
  const cloud = { ...emptyInventory(), volumesError: "HTTP 503" };
  assert.deepEqual(reconcileStateWithCloud({ resources: [{ ...VOLUME, id: "v" }] }, cloud).missing, []);
  assert.throws(() => reconcileStateWithCloud({}, cloud, [VOLUME]), /Cannot list the Cinder volumes: HTTP 503/);
});
