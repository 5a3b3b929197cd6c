import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { findChangeProblems, testRefusedChange } from "../../../../../support/changes.ts";
import { dualStack } from "../../../../../support/specs.ts";

describe("changes to the shared storage", () => {
  const storage = { size: 10 };
  const before = dualStack({ storage });
  const sharing = (shared: string[]) => dualStack({ storage, appServers: { app: { shared } } });

  test("adding, growing, unsharing and a confirmed removal are allowed", () => {
    for (const change of [
      { now: sharing(["uploads"]) },
      { before, now: dualStack({ storage: { size: 11 } }) },
      { before: sharing(["uploads"]), now: sharing([]) },
      { before, now: dualStack({ storage, secretVersions: { databasePassword: 2 } }) },
      { before: sharing(["uploads"]), now: dualStack({ mayDelete: ["storage"] }) },
    ])
      assert.deepEqual(findChangeProblems(change), []);
  });

  testRefusedChange(
    "rotating the Corosync key while a server is missing",
    {
      before,
      now: dualStack({ storage, secretVersions: { databasePassword: 2 } }),
      state: (all) => all.filter(({ urn }) => !urn.endsWith("Instance::storage-dc2")),
    },
    "storage",
    /missing server/,
    /two runs/,
  );
  testRefusedChange(
    "shrinking",
    { before, now: dualStack({ storage: { size: 9 } }) },
    "storage.size",
    /cannot shrink/,
    /10 or more/,
  );
  testRefusedChange(
    "removal without mayDelete",
    { before, now: dualStack() },
    "storage",
    /would be deleted/,
    /mayDelete: \[storage\]/,
  );
  testRefusedChange(
    "moving a data node",
    { before, now: dualStack({ storage: { ...storage, datacenters: ["dc1", "dc3"] } }) },
    "storage.datacenters",
    /storage-dc2/,
    /\[dc1, dc2\]/,
  );
  testRefusedChange(
    "removing an export that is in use",
    { before: sharing(["uploads"]), now: before },
    "appServers.app.shared",
    /still uses/,
    /shared: \[\]/,
  );
  testRefusedChange(
    "renaming the servers",
    { before, now: dualStack({ storage, customer: "other", clusterName: "dev" }) },
    "customer",
    /host name/,
    /keep/,
  );
  testRefusedChange(
    "stopping a server while the Corosync key rotates",
    {
      before,
      now: dualStack({ storage: { ...storage, flavor: "m1.large" }, secretVersions: { databasePassword: 2 } }),
    },
    "storage",
    /Corosync key/,
    /two runs/,
  );
});

describe("switching to or from an NFS export", () => {
  const [own, nfs, otherNfs] = [{ size: 10 }, { nfs: "192.0.2.5:/export" }, { nfs: "192.0.2.5:/other" }];
  const on = (storage: object, shared = ["uploads"], mayDelete: string[] = []) =>
    dualStack({ storage, appServers: { app: { shared } }, mayDelete });

  test("is allowed once nothing is mounted", () => {
    for (const change of [
      { now: on(nfs) },
      { before: on(nfs), now: on({ nfs: `${nfs.nfs}/` }, ["uploads", "media"]) },
      { before: on(nfs), now: dualStack() },
      { before: on(nfs, []), now: on(own) },
      { before: on(nfs, []), now: on(otherNfs) },
      { before: on(own, []), now: on(nfs, ["uploads"], ["storage"]) },
    ])
      assert.deepEqual(findChangeProblems(change), []);
  });

  for (const [title, before, now] of [
    ["from the storage servers, even with mayDelete", on(own), on(nfs, ["uploads"], ["storage"])],
    ["to the storage servers", on(nfs), on(own)],
    ["to another export", on(nfs), on(otherNfs)],
  ] as const)
    testRefusedChange(`while mounted: ${title}`, { before, now }, "storage.nfs", /without their files/, /shared: \[\]/);
  testRefusedChange("without mayDelete", { before: on(own, []), now: on(nfs) }, "storage", /deleted/, /copy the files/);
});
