import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  reconcileStateWithCloud,
  hasNeverBooted,
  createEmptyRecoveryPlan,
  describeRecoveryPlan,
  listUntrackedResources,
} from "../../../../commands/recover/decide.ts";
import type { CloudInventory } from "../../../../commands/recover/inventory.ts";
import { RESOURCE_MATCHERS } from "../../../../commands/recover/match.ts";
import { importCloudResourcesIntoState } from "../../../../commands/recover/run.ts";
import { addImportedResourcesToState } from "../../../../commands/recover/state.ts";
import {
  simulateInterruptedRun,
  type ResourceOutcome,
  listInventoryIds,
  emptyInventory,
  urnOf,
  listResourceTemplates,
} from "./interruptedRun.ts";
import { fc } from "../../../support/randomCases.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { ExportedDeployment, StateResource } from "../../../../core/state/resources.ts";

const INSTANCE = "openstack:compute/instance:Instance";

const arbitraryOutcomes = (servers: number, ...of: ResourceOutcome[]): fc.Arbitrary<ResourceOutcome[]> =>
  fc.array(fc.constantFrom(...of), {
    minLength: listResourceTemplates(servers).length,
    maxLength: listResourceTemplates(servers).length,
  });

/** Asserts what Pulumi requires of a state: unique URNs, and each resource after those that it refers to. */
function assertValidState({ resources = [] }: ExportedDeployment): void {
  const seen = new Set<string>();
  for (const { urn, parent, provider, dependencies = [] } of resources) {
    assert.ok(!seen.has(urn), `${urn} is in the state twice`);
    for (const each of [parent, provider?.replace(/::id-of-provider$/, ""), ...dependencies])
      assert.ok(each === undefined || seen.has(each), `${urn} comes before ${each}`);
    seen.add(urn);
  }
}

function cloudHas(cloud: CloudInventory, urn: string): boolean {
  return listInventoryIds(cloud).includes(`${urn.split("::").at(-1)!}-id`);
}

function listCloudIdsInState({ resources = [] }: ExportedDeployment): string[] {
  return resources.flatMap(({ type, id }) => (type in RESOURCE_MATCHERS && id !== undefined ? [id] : [])).sort();
}

describe("recovering from an interrupted run", () => {
  test("after an interruption at any point, the state has each cloud resource exactly once and nothing is deleted", async () => {
    await fc.assert(
      fc.property(arbitraryOutcomes(3, "done", "made", "asked", "not begun", "remade"), (drawn) => {
        const { deployment, cloud, ids } = simulateInterruptedRun(3, (_, index) => drawn[index]!);
        const { deployment: after, decision } = importCloudResourcesIntoState(deployment, cloud);
        assertValidState(after);
        assert.deepEqual(listCloudIdsInState(after), listInventoryIds(cloud));
        for (const [name, id] of ids)
          assert.equal(
            after
              .resources!.find((each) => each.id === id)!
              .urn.split("::")
              .at(-1),
            name,
          );
        assert.deepEqual([decision.ambiguous, decision.missing], [[], []]);
        assert.doesNotMatch(JSON.stringify(after), /-before"/);
        assert.deepEqual(reconcileStateWithCloud(after, cloud).adopted, []);
        assert.deepEqual(listUntrackedResources(after, cloud), []);
      }),
      { numRuns: 300 },
    );
  });

  test("the summary lists imported, replaced and never-created resources", () => {
    const fate: Record<string, ResourceOutcome> = {
      "app-1-internal": "made",
      "app-443": "asked",
      "group-app": "remade",
    };
    const { deployment, cloud } = simulateInterruptedRun(1, (name) => fate[name] ?? "done");
    assert.deepEqual(describeRecoveryPlan(importCloudResourcesIntoState(deployment, cloud).decision), [
      "port app-1-internal: found in the cloud (app-1-internal-id), importing it into the state",
      "server group group-app: group-app-before no longer exists, replacing it with group-app-id in the state",
      "interrupted before they were created: app-443",
    ]);
  });

  test("a server may be deleted only if it is in ERROR, never booted and has the cluster's metadata", () => {
    const { cloud } = simulateInterruptedRun(1, () => "done");
    const server = { ...cloud.servers[0]!, status: "ERROR", "OS-SRV-USG:launched_at": null };
    assert.ok(hasNeverBooted(server));
    for (const other of [{ status: "SHUTOFF" }, { "OS-SRV-USG:launched_at": "then" }, { metadata: {} }])
      assert.ok(!hasNeverBooted({ ...server, ...other }), JSON.stringify(other));
  });

  test("of two servers with the same name, imports the one with the expected ports, or neither if both have none", () => {
    const { deployment, cloud } = simulateInterruptedRun(1, (name) => (name === "app-1" ? "made" : "done"));
    const other = { ...cloud.servers[0]!, id: "other" };
    cloud.servers.unshift(other);
    assert.equal(reconcileStateWithCloud(deployment, cloud).adopted[0]!.id, "app-1-id");
    cloud.ports[0]!.device_id = "";
    const { adopted, ambiguous } = reconcileStateWithCloud(deployment, cloud);
    assert.deepEqual([adopted, ambiguous[0]!.ids], [[], ["other", "app-1-id"]]);
    // A server with another customer's metadata, or with none, does not match.
    for (const metadata of [{ "ha-cluster-customer": "dev (two)" }, {} as Record<string, string>]) {
      cloud.servers[0] = { ...other, metadata };
      assert.equal(reconcileStateWithCloud(deployment, cloud).adopted[0]!.id, "app-1-id");
    }
    cloud.servers[0] = other;
    // A server with different ports does not match either.
    cloud.ports.push({ ...cloud.ports[0]!, id: "theirs", device_id: "other" });
    cloud.servers.pop();
    assert.deepEqual(reconcileStateWithCloud(deployment, cloud).adopted, []);
  });

  test("does not import a resource with a different description, name, network or address", () => {
    const { deployment, cloud } = simulateInterruptedRun(1, () => "made");
    const found = (): string[] => reconcileStateWithCloud(deployment, cloud).adopted.map(({ id }) => id);
    assert.deepEqual(found(), ["internal-id", "app-id", "group-app-id"]);
    for (const description of ["", "made by hand", "ha-cluster dev (two)"]) {
      cloud.networks[0]!.description = description;
      cloud.groups[0]!.description = description;
      assert.deepEqual(found(), ["group-app-id"], description);
    }
    const { deployment: all, cloud: full } = simulateInterruptedRun(1, (name) =>
      /-internal$|^app-(80|443)$/.test(name) ? "made" : "done",
    );
    for (const change of [
      () => (full.ports[0]!.network_id = "another"),
      () => (full.ports[0]!.fixed_ips = [{ ip_address: "198.51.100.99" }]),
      () => (full.ports[0]!.name = "another"),
    ]) {
      const before = structuredClone(full.ports[0]!);
      change();
      assert.ok(!reconcileStateWithCloud(all, full).adopted.some(({ id }) => id === "app-1-internal-id"));
      full.ports[0] = before;
    }
  });

  test("does not import a subnet with the same range in a different network", () => {
    const { deployment, cloud } = simulateInterruptedRun(0, (name) => (name === "internal-ipv4" ? "made" : "done"));
    cloud.subnets.unshift({ ...cloud.subnets[0]!, id: "theirs", network_id: "another" });
    assert.deepEqual(
      reconcileStateWithCloud(deployment, cloud).adopted.map(({ id }) => id),
      ["internal-ipv4-id"],
    );
    cloud.subnets.pop();
    assert.deepEqual(reconcileStateWithCloud(deployment, cloud).adopted, []);
  });

  test("does not import an ID that another resource in the state already has", () => {
    const { deployment, cloud } = simulateInterruptedRun(1, () => "done");
    const server = deployment.resources!.find(({ type }) => type === INSTANCE)!;
    const resource: StateResource = { ...server, urn: urnOf(INSTANCE, "web-1") };
    delete resource.id;
    deployment.pending_operations = [{ type: "creating", resource }];
    const { adopted, abandonedCreates } = reconcileStateWithCloud(deployment, cloud);
    assert.deepEqual([adopted, abandonedCreates], [[], [resource.urn]]);
  });

  test("completes an interrupted server replacement, and ignores a server that is pending deletion", () => {
    const { deployment, cloud } = simulateInterruptedRun(1, (name) => (name === "app-1" ? "remade" : "done"));
    const server = deployment.resources!.find(({ type }) => type === INSTANCE)!;
    server.pendingReplacement = true;
    deployment.pending_operations = [{ type: "creating", resource: { ...server } }];
    deployment.resources!.push({ ...server, id: "yet-another", delete: true });
    const { deployment: after, decision } = importCloudResourcesIntoState(deployment, cloud);
    const [whole, old] = after.resources!.filter(({ type }) => type === INSTANCE);
    assert.deepEqual([whole!.id, "pendingReplacement" in whole!, old!.id], ["app-1-id", false, "yet-another"]);
    assert.equal(decision.adopted.length, 1);
    assert.deepEqual([decision.missing, decision.abandonedCreates], [[], []]);
    // If the replacement does not exist yet, the state must keep the entry, so that the next run can create it.
    cloud.servers = [];
    assert.deepEqual(importCloudResourcesIntoState(deployment, cloud).decision, {
      ...createEmptyRecoveryPlan(),
      adopted: [],
    });
  });

  test("matches security group rules on all fields, however Neutron formats the prefix", () => {
    const { deployment, cloud } = simulateInterruptedRun(0, (name) => (name === "app-80" ? "made" : "done"));
    const found = (): string[] => reconcileStateWithCloud(deployment, cloud).adopted.map(({ id }) => id);
    assert.deepEqual(found(), ["app-80-id"]);
    const rule = cloud.rules.find(({ id }) => id === "app-80-id")!;
    for (const other of [
      ...[
        { direction: "egress" },
        { ethertype: "IPv4" },
        { protocol: "udp" },
        { protocol: null },
        { port_range_min: 79 },
      ],
      ...[{ port_range_max: null }, { remote_ip_prefix: "2001:db8:45::/48" }, { remote_ip_prefix: null }],
      ...[{ remote_group_id: "app-id" }, { security_group_id: "another" }],
    ]) {
      const before = { ...rule };
      Object.assign(rule, other);
      assert.deepEqual(found(), [], JSON.stringify(other));
      Object.assign(rule, before);
    }
  });

  test("matches key pairs by name and public key", () => {
    const resource: StateResource = {
      ...{ urn: urnOf("openstack:compute/keypair:Keypair", "keypair"), type: "openstack:compute/keypair:Keypair" },
      inputs: { name: "dev", publicKey: "ssh-ed25519 AAAA" },
    };
    const deployment = { resources: [], pending_operations: [{ type: "creating", resource }] };
    const cloud = { ...emptyInventory(), keyPairs: [{ name: "dev", public_key: "ssh-ed25519 AAAA\n" }] };
    assert.equal(reconcileStateWithCloud(deployment, cloud).adopted[0]!.id, "dev");
    cloud.keyPairs[0]!.public_key = "ssh-ed25519 BBBB";
    assert.deepEqual(reconcileStateWithCloud(deployment, cloud).adopted, []);
    // Another operator's key pair is invisible to this user, so it must not count as deleted.
    const made = { resources: [{ ...resource, id: "dev" }] };
    assert.deepEqual(reconcileStateWithCloud(made, emptyInventory()), {
      adopted: [],
      ambiguous: [],
      abandonedCreates: [],
      missing: [],
    });
  });

  test("ignores pending pushes, updates, reads and creates that have since completed", () => {
    const { deployment, cloud } = simulateInterruptedRun(1, () => "done");
    const command: StateResource = {
      urn: urnOf("command:remote:Command", "app-1-config"),
      type: "command:remote:Command",
    };
    const [server] = deployment.resources!.filter(({ type }) => type === INSTANCE);
    deployment.pending_operations = [
      { type: "creating", resource: command },
      { type: "updating", resource: server! },
      // A pending create that a later run has completed.
      { type: "creating", resource: server! },
      { type: "reading", resource: { ...server!, urn: urnOf(INSTANCE, "read") } },
    ];
    deployment.resources = deployment.resources!.filter((each) => each !== server);
    deployment.resources.push(server!);
    cloud.servers.push({ ...cloud.servers[0]!, id: "free" });
    const { adopted, abandonedCreates } = reconcileStateWithCloud(deployment, cloud);
    assert.deepEqual([adopted, abandonedCreates], [[], []]);
  });
});

test("the deployed state lists pending creates, except pushes and resources that now exist", () => {
  const fate: Record<string, ResourceOutcome> = { "app-1-internal": "made", "group-app": "asked" };
  const { deployment } = simulateInterruptedRun(1, (name) => fate[name] ?? "done");
  const pending = deployment.pending_operations!;
  const resources = deployment.resources!;
  const begun = (): string[] => parseDeployedState(resources, pending).pendingCreates;
  const command: StateResource = {
    urn: urnOf("command:remote:Command", "app-1-config"),
    type: "command:remote:Command",
  };
  pending.push({ type: "creating", resource: command }, { type: "updating", resource: resources.at(-1)! });
  pending.push({ type: "reading", resource: { ...pending[0]!.resource, urn: urnOf(INSTANCE, "read") } });
  assert.deepEqual(begun(), ["app-1-internal", "group-app"]);
  const { resource } = pending[0]!;
  resources.push({ ...resource, id: "new" });
  assert.equal(begun().length, 1);
  for (const half of [{ delete: true }, { pendingReplacement: true }]) {
    resources[resources.length - 1] = { ...resource, id: "old", ...half };
    assert.equal(begun().length, 2, JSON.stringify(half));
  }
});

describe("a state that is older than the cloud", () => {
  test("imports the missing resources that the preview would create, together with their parents", async () => {
    await fc.assert(
      fc.property(arbitraryOutcomes(2, "done", "made"), (drawn) => {
        const { deployment, cloud, resources } = simulateInterruptedRun(2, (_, index) => drawn[index]!);
        const component: StateResource = {
          urn: urnOf("ha-cluster:index:AppServer", "app"),
          type: "ha-cluster:index:AppServer",
          parent: deployment.resources![0]!.urn,
        };
        let after: ExportedDeployment = { ...deployment, pending_operations: [] };
        const last = after.resources!.at(-1)!;
        // Add a resource that depends on all planned ones, like the final resource of a real stack.
        const all = resources.filter((_, index) => index < listResourceTemplates(2).length).map(({ urn }) => urn);
        const there = new Set(after.resources!.map(({ urn }) => urn));
        const made = all.filter((urn) => !there.has(urn) && cloudHas(cloud, urn));
        const dependent: StateResource = {
          urn: "urn:last",
          type: "ha-cluster:index:Protection",
          dependencies: [last.urn, ...made],
        };
        after.resources!.push(dependent);
        const elsewhere = { dependencies: ["urn:a-push-of-the-plan"] };
        const planned = [component, ...resources.map((each) => ({ ...each, ...elsewhere, parent: component.urn }))];
        for (let round = 0; round < 4; round++) {
          const { adopted } = reconcileStateWithCloud(after, cloud, planned);
          after = addImportedResourcesToState(after, adopted, planned);
        }
        assertValidState(after);
        assert.deepEqual(listCloudIdsInState(after), listInventoryIds(cloud));
      }),
    );
  });

  test("keeps the old server ID in the push triggers, so that the recreated server gets a new push", () => {
    const { deployment, cloud } = simulateInterruptedRun(1, (name) => (name === "app-1" ? "remade" : "done"));
    const command: StateResource = {
      ...{ urn: urnOf("command:remote:Command", "app-1-config"), type: "command:remote:Command", id: "c" },
      inputs: { triggers: ["app-1-before"] },
    };
    deployment.resources!.push(command);
    const { deployment: after } = importCloudResourcesIntoState(deployment, cloud);
    assert.deepEqual(after.resources!.find(({ urn }) => urn === command.urn)!.inputs, { triggers: ["app-1-before"] });
    assert.equal(after.resources!.find(({ type }) => type === INSTANCE)!.id, "app-1-id");
  });

  test("reports deleted resources, and resources tagged for this customer that are not in the state", () => {
    const { deployment, cloud } = simulateInterruptedRun(2, () => "done");
    cloud.servers.shift();
    const stranger = { description: "ha-cluster dev", network_id: "n", device_id: "", fixed_ips: [] };
    cloud.ports.push({ id: "p", name: "who-knows", ...stranger });
    cloud.ports.push({ id: "q", name: "another-customer's", ...stranger, description: "ha-cluster dev-two" });
    cloud.groups.push({ id: "g", name: "old", description: "ha-cluster dev: old" });
    cloud.servers.push({ id: "s", name: "x", status: "ACTIVE", metadata: { "ha-cluster-customer": "dev" } });
    cloud.servers.push({ id: "t", name: "y", status: "ACTIVE", metadata: {} });
    cloud.servers.push({ id: "u", name: "z", status: "ACTIVE", metadata: { "ha-cluster-customer": "dev-two" } });
    const { decision, deployment: after } = importCloudResourcesIntoState(deployment, cloud);
    assert.deepEqual(decision.missing, [urnOf(INSTANCE, "app-1")]);
    assert.deepEqual(listUntrackedResources(after, cloud), [
      "server x (s)",
      "port who-knows (p)",
      "security group old (g)",
    ]);
  });
});
