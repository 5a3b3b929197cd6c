import assert from "node:assert/strict";
import { test } from "node:test";
import type { NovaServer } from "../../../../../clients/openstack/nova.ts";
import { INSTANCE_TYPE } from "../../../../../core/state/resources.ts";
import { type ClusterObservations, evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, createStateResources, NOW } from "../fixtures/cluster.ts";

const GROUP = {
  urn: "urn:pulumi:dev::p::x::group-database",
  type: "openstack:compute/serverGroup:ServerGroup",
  id: "g",
};
const DATABASES = ["server-db-dc1", "server-db-dc2", "server-db-dc3"];
const cluster = createDeployedCluster([
  GROUP,
  ...createStateResources().map((each) =>
    each.type === INSTANCE_TYPE && DATABASES.includes(each.id!)
      ? { ...each, propertyDependencies: { schedulerHints: [GROUP.urn] } }
      : each,
  ),
]);

/** Each server is in its datacenter's zone and on a hypervisor of its own, unless `describe` says otherwise. */
function verify(observed: Partial<ClusterObservations>, describe?: (id: string) => Partial<NovaServer>): string[] {
  const healthy = createHealthyObservations(cluster);
  const servers = (healthy.servers as NovaServer[]).map((server) => ({
    ...server,
    hostId: server.id,
    "OS-EXT-AZ:availability_zone": /dc\d/.exec(server.id)![0],
    ...describe?.(server.id),
  }));
  const findings = evaluateObservations(cluster, { ...healthy, servers, ...observed }, NOW);
  return findings.map(({ severity, what, found }) => `${severity} ${what}: ${found.replace(/, (which|so) .*/, "")}`);
}

const withGroup = (members: string[], policy = "anti-affinity") => ({
  serverGroups: [{ id: "g", name: "dev-database", policies: [policy], members }],
});

test("servers that are missing from their group are drift, or a warning if its policy is soft", () => {
  assert.deepEqual(verify(withGroup(DATABASES)), []);
  assert.deepEqual(verify(withGroup([])), [
    "drift server group dev-database: lacks dev-db-dc1, dev-db-dc2, dev-db-dc3",
  ]);
  assert.deepEqual(verify(withGroup(DATABASES.slice(1), "soft-anti-affinity")), [
    "warning server group dev-database: lacks dev-db-dc1",
  ]);
});

test("members on one hypervisor are drift, unless the policy allows it", () => {
  const migrated = (id: string) => (id === "server-db-dc2" ? { hostId: "server-db-dc1" } : {});
  assert.deepEqual(verify(withGroup(DATABASES), migrated), [
    "drift server group dev-database: dev-db-dc1, dev-db-dc2 share a hypervisor",
  ]);
  assert.deepEqual(verify(withGroup(DATABASES, "soft-anti-affinity"), migrated), []);
});

test("a Cinder zone with the boot volumes of several zones is a warning", () => {
  const inZones = (zones: string[], bootable = "true") => ({
    volumes: DATABASES.map((id, index) => ({
      ...{ id, name: "", status: "in-use", attachments: [{ server_id: id }] },
      ...{ bootable, availability_zone: zones[index] },
    })),
  });
  assert.deepEqual(verify(inZones(["a", "b", "c"])), []);
  assert.deepEqual(verify(inZones(["a", "a", "a"], "false")), []);
  assert.deepEqual(verify(inZones(["a", "b", "a"])), [
    "warning Cinder zone a: holds the boot volumes of dev-db-dc1, dev-db-dc3",
  ]);
});

test("a failed query is reported", () => {
  assert.deepEqual(verify({ serverGroups: new Error("403"), volumes: new Error("403") }), [
    "unknown server groups, volumes: 403",
  ]);
});
