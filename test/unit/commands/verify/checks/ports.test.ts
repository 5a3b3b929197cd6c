import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type Finding, LAST_RUN_FINDING_SUBJECT } from "../../../../../commands/verify/finding.ts";
import type { NeutronPort } from "../../../../../clients/openstack/neutron.ts";
import type { DeployedCluster } from "../../../../../clients/pulumi/deployed.ts";
import { planRepairs, describeRepairRefusal } from "../../../../../commands/verify/repair.ts";
import { evaluateObservations, type ClusterObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, NOW, createStateResources } from "../fixtures/cluster.ts";
import { PORT_TYPE, type StateResource } from "../../../../../core/state/resources.ts";

const APP = "dev-app-dc1-1";
const CLUSTER = createDeployedCluster();

/** Returns the findings after the ports in `ids` were deleted and those in `instead` were created manually. */
function findingsWithoutPorts(
  ids: readonly string[],
  instead: readonly Partial<NeutronPort>[] = [],
  all: DeployedCluster = CLUSTER,
): Finding[] {
  return evaluateObservations(all, observationsWithoutPorts(ids, instead, all), NOW);
}

function observationsWithoutPorts(
  ids: readonly string[],
  instead: readonly Partial<NeutronPort>[] = [],
  all: DeployedCluster = CLUSTER,
): ClusterObservations {
  const seen = createHealthyObservations(all);
  const made = instead.map(
    (each) => ({ name: "", device_id: "", network_id: "", fixed_ips: [], ...each }) as NeutronPort,
  );
  seen.ports = [...(seen.ports as NeutronPort[]).filter(({ id }) => !ids.includes(id)), ...made];
  const cut = all.machines.filter(({ ports }) => ports.some(({ id }) => ids.includes(id)));
  const away = cut.filter(({ role }) => role !== "load-balancer").map(({ name }) => name);
  seen.inspections = seen.inspections.filter(({ machine }) => !away.includes(machine.name));
  seen.unreachable = away.map((name) => ({ name, reason: "timed out" }));
  for (const { facts } of seen.inspections) {
    for (const backend of facts.backends) if (away.some((name) => backend.server === name)) backend.status = "DOWN";
    if (away.some((name) => name.includes("-db-")) && facts.database.size > 0)
      facts.database.set("wsrep_cluster_size", "2");
  }
  seen.drift = cut.flatMap(({ ports, server }) => [
    ...ports.filter(({ id }) => ids.includes(id)).map(({ urn }) => ({ op: "delete", urn: urn! })),
    { op: "update", urn: server!.urn, diffReasons: ["networks"] },
  ]);
  return seen;
}

const summarizeFindings = (findings: readonly Finding[]): unknown[] =>
  findings.map(({ where, what, found, repair }) => [where, what, found, repair]);

describe("a missing port", () => {
  for (const [id, port] of [
    ["app-dc1-1", "internal"],
    ["db-dc2", "internal"],
    ["lb-dc2", "internal"],
    ["lb-dc2", "external"],
  ] as const) {
    test(`the ${port} port of ${id} causes one finding, and the server keeps its disk`, () => {
      const seen = observationsWithoutPorts([`port-${id}-${port}`]);
      // A load balancer is still reachable, but most of its checks would fail.
      for (const { machine, facts } of seen.inspections) if (machine.id === id) facts.addresses.clear();
      const findings = evaluateObservations(CLUSTER, seen, NOW);
      assert.deepEqual(summarizeFindings(findings), [
        [`dev-${id}`, `port dev-${id}-${port}`, "missing", { kind: "attach", needsNewPort: true }],
      ]);
      assert.match(
        findings[0]!.hint,
        /--repair: stops dev-\S+, attaches the port and starts the server again; its disk is kept/,
      );
    });
  }

  for (const [what, forget] of [
    ["the port", (networks: object[]) => networks],
    ["the port and the server's reference to it", () => []],
  ] as const) {
    test(`is not reported as a stack file change after a refresh removed ${what}`, () => {
      const urn = createStateResources().find((each) => each.id === "port-lb-dc1-external")!.urn;
      const all = createDeployedCluster(
        createStateResources()
          .filter((each) => each.urn !== urn)
          .map((each) => {
            if (each.id !== "server-lb-dc1") return each;
            return { ...each, inputs: { ...each.inputs, networks: forget(each.inputs!.networks as object[]) } };
          }),
      );
      const seen = observationsWithoutPorts(["port-lb-dc1-external", ""], [], all);
      seen.drift = [];
      seen.pendingSteps = [{ op: "create", urn }];
      const forgotten = ["dev-lb-dc1", "port dev-lb-dc1-external", "missing", { kind: "attach", needsNewPort: true }];
      assert.deepEqual(summarizeFindings(evaluateObservations(all, seen, NOW)), [forgotten]);
      seen.pendingSteps = [{ op: "create", urn: urn.replace("lb-dc1", "lb-dc9") }];
      assert.equal(evaluateObservations(all, seen, NOW).at(-1)!.check, "stack");
    });
  }

  test("is reattached only to a server that has something to preserve", () => {
    const unfinished = createDeployedCluster(
      createStateResources().filter(({ urn }) => !urn.endsWith("::app-dc1-1-config")),
    );
    const findings = findingsWithoutPorts(["port-app-dc1-1-internal"], [], unfinished);
    const [finding] = findings.filter(({ what }) => what.startsWith("port "));
    assert.deepEqual([finding!.hint, finding!.repair], ["pulumi up --refresh", { kind: "refresh" }]);
  });

  test("is not reattached to a database while the authoritative data is unclear", () => {
    const findings = findingsWithoutPorts(["port-db-dc1-internal", "port-db-dc2-internal", "port-db-dc3-internal"]);
    const ports = findings.filter(({ what }) => what.startsWith("port "));
    assert.equal(ports.length, 3);
    for (const { repair, hint } of ports) {
      assert.equal(repair, undefined);
      assert.match(hint, /no database is reachable\. .*`ha-cluster recover database`/);
    }
  });
});

describe("a substitute port created by hand", () => {
  for (const [kind, instead, way] of [
    [
      "a port attached to the server",
      { device_id: "server-app-dc1-1", network_id: "network-internal" },
      /^openstack server remove port dev-app-dc1-1 new; openstack port delete new; then ha-cluster verify --repair recreates/,
    ],
    [
      "an unattached port with the same address",
      { network_id: "network-internal", fixed_ips: [{ ip_address: "198.51.100.31" }] },
      /^openstack port delete new; then ha-cluster verify --repair recreates the original port$/,
    ],
  ] as [string, Partial<NeutronPort>, RegExp][]) {
    test(`${kind} is reported, and never causes a replacement`, () => {
      const findings = findingsWithoutPorts(["port-app-dc1-1-internal"], [{ id: "new", ...instead }]);
      const [finding] = findings.filter(({ what }) => what === `port ${APP}-internal`);
      assert.match(finding!.found, /^replaced by another port \(new\)$/);
      assert.match(finding!.hint, way);
      assert.deepEqual(planRepairs([finding!], CLUSTER), { rules: [], inMaintenance: [], attach: [] });
    });
  }

  for (const [what, other] of [
    ["a port with the same address", { fixed_ips: [{ ip_address: "198.51.100.31" }] }],
    ["a port attached to the server", { device_id: "server-app-dc1-1" }],
  ] as [string, Partial<NeutronPort>][]) {
    test(`${what}, in another network, is ignored`, () => {
      assert.deepEqual(
        findingsWithoutPorts(["port-app-dc1-1-internal"], [{ id: "new", network_id: "another", ...other }]).map(
          ({ found, repair }) => [found, repair?.kind],
        ),
        [["missing", "attach"]],
      );
    });
  }
});

test("a detached port is reattached, but a port attached to another device is not", () => {
  const findings = (device: string): Finding[] => {
    const seen = createHealthyObservations(CLUSTER);
    for (const port of seen.ports as NeutronPort[]) if (port.id === "port-lb-dc3-internal") port.device_id = device;
    return evaluateObservations(CLUSTER, seen, NOW);
  };
  assert.deepEqual(summarizeFindings(findings("")), [
    ["dev-lb-dc3", "port dev-lb-dc3-internal", "detached", { kind: "attach", needsNewPort: false }],
  ]);
  const [other] = findings("server-x");
  assert.deepEqual(
    [other!.repair, other!.hint],
    [undefined, "openstack server add port dev-lb-dc3 port-lb-dc3-internal, once it is free"],
  );
});

test("a recreated port is identified by the state, not by the port that the server was created with", () => {
  const recreated = createStateResources().map((each): StateResource =>
    each.id === "port-db-dc2-internal" ? { ...each, id: "new", type: PORT_TYPE } : each,
  );
  const all = createDeployedCluster(recreated);
  assert.deepEqual(
    all.machines.find(({ id }) => id === "db-dc2")!.ports.map(({ id }) => id),
    ["new"],
  );
  assert.deepEqual(evaluateObservations(all, createHealthyObservations(all), NOW), []);
});

test("ports are repaired first, starting with load balancers, and redeployments wait for them", () => {
  const attach = (where: string, needsNewPort: boolean): Finding =>
    ({ where, repair: { kind: "attach", needsNewPort } }) as Finding;
  const push = { where: "dev-lb-dc1", repair: { kind: "push", part: "config" } } as Finding;
  assert.deepEqual(
    planRepairs([attach(APP, true), attach("dev-db-dc2", false), attach("dev-lb-dc2", false), push], CLUSTER),
    {
      rules: [],
      inMaintenance: [],
      attach: ["dev-lb-dc2", "dev-db-dc2", APP],
      up: ["--refresh"],
    },
  );
  assert.equal(planRepairs([attach(APP, false), push], CLUSTER).up, undefined);
});

test("with pending changes, only ports are created, because deployments would fail on disconnected servers", () => {
  const attach = (where: string, needsNewPort: boolean): Finding =>
    ({ where, repair: { kind: "attach", needsNewPort } }) as Finding;
  const cut = { check: "stack", what: LAST_RUN_FINDING_SUBJECT, severity: "warning" } as Finding;
  const urnOf = (port: string): string => createStateResources().find(({ urn }) => urn.endsWith(`::${port}`))!.urn;
  const [urn, urns] = [urnOf("app-dc1-1-internal"), ["external", "internal"].map((port) => urnOf(`lb-dc1-${port}`))];
  const found = [attach(APP, true), attach("dev-db-dc2", false), attach("dev-lb-dc1", true), cut];
  const all = urns.flatMap((each) => ["--target", each]);
  const first = planRepairs(found, CLUSTER);
  assert.deepEqual(new Set(first.up), new Set(["--refresh", "--target", urn, ...all]));
  assert.deepEqual(first.attach, ["dev-lb-dc1", "dev-db-dc2", APP]);
  // Ports missing from the state are created first, on their own, because a refresh cannot target them.
  const forgotten = createDeployedCluster(createStateResources().filter((each) => each.urn !== urn));
  assert.deepEqual(planRepairs(found, forgotten), {
    ...{ rules: [], inMaintenance: [], attach: ["dev-db-dc2", APP] },
    up: ["--target", urn],
  });
  assert.deepEqual(planRepairs([attach(APP, false), cut], CLUSTER), { rules: [], inMaintenance: [], attach: [APP] });
  const ahead = { ...cut, what: "stack file and program" };
  assert.deepEqual(planRepairs([...found.slice(0, 3), ahead], CLUSTER), first);
  for (const stack of [cut, ahead]) assert.equal(describeRepairRefusal([attach(APP, true), stack]), undefined);
  assert.match(
    describeRepairRefusal([attach(APP, true), { ...ahead, severity: "unknown" }])!,
    /cannot compare the stack file/,
  );
  assert.match(describeRepairRefusal([ahead])!, /has changed since the last deployment/);
});
