import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { checkAddresses } from "../../../../../core/plan/checks/addresses.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { renderNfsFiles } from "../../../../../core/tiers/storage/render/nfs.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";

describe("the plan of the shared storage", () => {
  const specWith = (keys: RawStack = {}) => specOf(dualStack({ storage: { size: 1 }, ...keys }));

  test("adding storage changes no file of the other servers", () => {
    const after = renderConfigTextByServer(createPlan(specWith()), SAMPLES);
    assert.deepEqual({ ...after, ...renderConfigTextByServer(createPlan(specOf(dualStack())), SAMPLES) }, after);
  });

  test("a witness datacenter gets a separate quorum node, whatever its slot", () => {
    const { storage, witness } = createPlan(
      specWith({ datacenters: { dc1: { witness: true, slot: 1 }, dc2: {}, dc3: {} } }),
    );
    assert.deepEqual(
      storage!.servers.filter(({ volume }) => !volume).map(({ id }) => id),
      ["storage-dc1"],
    );
    assert.ok(storage!.servers.every(({ internal }) => internal !== witness!.internal));
  });

  test("only groups with `shared` may reach and mount their export", () => {
    const plan = createPlan(
      specWith({
        appServers: { app: { shared: ["./uploads/"] }, other: {} },
        services: { web: { http: 80, servers: "app" } },
      }),
    );
    const clients = ["198.51.100.31", "198.51.100.32", "198.51.100.33"];
    assert.deepEqual(plan.firewall.flows.storage!.find(({ port }) => port === 2049)!.from, clients);
    const lines = renderNfsFiles(plan.storage!)[0]!.text.trim().split("\n");
    assert.deepEqual(
      lines.map((line) => line.split(" ").toSpliced(1, 1)),
      [["/srv/storage/shared/app", ...clients]],
    );
    assert.match(lines[0]!, /fsid=a172cedcae47474b615c54d510a5d84a,/, "a new fsid would make deployed mounts stale");
    assert.deepEqual(plan.appServers.find(({ group }) => group === "app")!.shared, ["uploads"]);
  });

  test("without clients, NFS is closed and nothing is exported", () => {
    const { firewall, storage } = createPlan(specWith());
    assert.ok(firewall.flows.storage!.every(({ port }) => port !== 2049));
    assert.equal(renderNfsFiles(storage!)[0]!.text, "");
  });

  test("an internal VIP at a storage address is refused", () => {
    for (const host of [7, 8, 9, 10]) {
      const spec = specWith({ internal: { cidr: "198.51.100.0/24", vip: `198.51.100.${host}` } });
      assert.deepEqual(
        checkAddresses(spec, createPlan(spec)).map(({ path }) => path),
        ["internal.vip"],
      );
    }
  });
});
