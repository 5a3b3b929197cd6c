import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Finding } from "../../../../../commands/verify/finding.ts";
import type { DeployedCluster } from "../../../../../clients/pulumi/deployed.ts";
import type { FileFacts } from "../../../../../commands/verify/gather/facts.ts";
import { evaluateObservations, type ClusterObservations } from "../../../../../commands/verify/verify.ts";
import { formatVerifyJson, formatVerifyTable } from "../../../../../commands/verify/report.ts";
import { createDeployedCluster, createHealthyObservations, NOW, createStateResources } from "../fixtures/cluster.ts";
import { fc } from "../../../../support/randomCases.ts";
import {
  REMOTE_COMMAND_TYPE,
  INSTANCE_TYPE,
  getResourceMachineId,
  getUrnName,
  PORT_TYPE,
  type StateResource,
} from "../../../../../core/state/resources.ts";

const APP = "dev-app-dc1-1";
const DATABASE = "dev-db-dc2";

const stateWithout = (drop: (resource: StateResource) => boolean): StateResource[] =>
  createStateResources().filter((each) => !drop(each));
const isResourceOf = (resource: StateResource, type: string, id: string): boolean =>
  resource.type === type && getResourceMachineId(resource) === id;

/** Changes the outputs of the stack itself. */
function stateWithOutputs(
  change: (servers: Record<string, unknown>, all: Record<string, unknown>) => void,
): StateResource[] {
  const resources = createStateResources();
  const all = resources[0]!.outputs!;
  change(all.servers as Record<string, unknown>, all);
  return resources;
}

function collectFindings(
  all: DeployedCluster,
  change: (seen: ClusterObservations) => void = () => undefined,
): Finding[] {
  const seen = createHealthyObservations(all);
  change(seen);
  return evaluateObservations(all, seen, NOW);
}

function summarizeFindings(findings: readonly Finding[]): unknown[] {
  return findings.map(({ where, what, found: said, hint }) => [where, what, said, hint]);
}

describe("an incomplete server", () => {
  test("created but never configured", () => {
    const all = createDeployedCluster(stateWithout((each) => isResourceOf(each, REMOTE_COMMAND_TYPE, "app-dc1-1")));
    assert.deepEqual(summarizeFindings(collectFindings(all)), [
      [APP, "push", "created but never configured", "pulumi up"],
    ]);
    assert.equal(all.machines.length, 9);
  });

  test("recreated but not configured, with the old instance's Commands still in the state", () => {
    const resources = createStateResources();
    resources.find((each) => isResourceOf(each, INSTANCE_TYPE, "app-dc1-1"))!.id = "another";
    assert.deepEqual(summarizeFindings(collectFindings(createDeployedCluster(resources))), [
      [APP, "push", "created but never configured", "pulumi up"],
    ]);
  });

  test("partly configured: only the deployed parts are checked", () => {
    const all = createDeployedCluster(stateWithout((each) => getUrnName(each.urn) === "app-dc1-1-config"));
    const findings = collectFindings(all, (seen) => {
      const { facts } = seen.inspections.find(({ machine }) => machine.name === APP)!;
      facts.units.clear();
      facts.addresses.clear();
    });
    assert.deepEqual(summarizeFindings(findings), [[APP, "config", "never finished", "pulumi up"]]);
  });

  test("never created, but listed in the outputs of a failed `up`", () => {
    const all = createDeployedCluster(
      stateWithOutputs(
        (servers) => (servers["dev-app-dc9-1"] = { id: "app-dc9-1", role: "app-server", datacenter: "dc9" }),
      ),
    );
    assert.deepEqual(summarizeFindings(collectFindings(all)), [
      ["dev-app-dc9-1", "server", "not created", "pulumi up"],
    ]);
  });

  test("only its port was created", () => {
    const kept = (each: StateResource): boolean => each.type === PORT_TYPE;
    const all = createDeployedCluster(stateWithout((each) => getResourceMachineId(each) === "db-dc2" && !kept(each)));
    const findings = collectFindings(all, (seen) => {
      for (const { facts } of seen.inspections)
        if (facts.database.size > 0) facts.database.set("wsrep_cluster_size", "2");
    });
    assert.deepEqual(summarizeFindings(findings), [
      [DATABASE, "server", "not created; only its ports exist", "pulumi up"],
    ]);
  });

  test("missing from the state but still running", () => {
    const [finding, ...more] = collectFindings(
      createDeployedCluster(stateWithout((each) => isResourceOf(each, INSTANCE_TYPE, "db-dc2"))),
    );
    assert.deepEqual([finding?.where, finding?.what, finding?.found], [DATABASE, "server", "missing"]);
    assert.match(finding!.hint, /destroys its data\. See docs\/recover-a-database\.md/);
    assert.deepEqual(more, []);
  });

  test("in ERROR: reports the cloud's message and the command that fixes it", () => {
    const error = (seen: ClusterObservations): unknown =>
      (seen.servers = (seen.servers as { id: string; status: string }[]).map((each) =>
        each.id === "server-app-dc1-1" ? { ...each, status: "ERROR", fault: { message: "No valid host" } } : each,
      ));
    const never = createDeployedCluster(stateWithout((each) => isResourceOf(each, REMOTE_COMMAND_TYPE, "app-dc1-1")));
    assert.deepEqual(summarizeFindings(collectFindings(never, error)), [
      [
        APP,
        "server",
        "in ERROR: No valid host",
        "fix the cause, then run pulumi up --replace '**:Instance::app-dc1-1'",
      ],
    ]);
    const [pushed] = collectFindings(createDeployedCluster(), error);
    assert.match(pushed!.hint, /^openstack server reboot --hard dev-app-dc1-1; if that fails: pulumi up --replace/);
  });

  test("without stack outputs, everything but the URLs is checked", () => {
    const all = createDeployedCluster(stateWithout((each) => each.type === "pulumi:pulumi:Stack"));
    assert.deepEqual(
      all.machines.map(({ name }) => name),
      createDeployedCluster().machines.map(({ name }) => name),
    );
    const findings = collectFindings(all);
    assert.deepEqual(summarizeFindings(findings), [
      ["stack", "URLs", "missing, because the first pulumi up was killed before it saved them", "pulumi up"],
    ]);
    assert.equal(findings[0]!.severity, "unknown");
  });

  test("a server missing from the outputs is inspected through its last deployment connection", () => {
    const all = createDeployedCluster(
      stateWithOutputs((servers, { ssh }) => {
        Reflect.deleteProperty(servers, APP);
        Reflect.deleteProperty(ssh as object, APP);
      }),
    );
    assert.deepEqual(collectFindings(all), []);
    assert.deepEqual(
      all.machines.map(({ name }) => name),
      createDeployedCluster().machines.map(({ name }) => name),
    );
    assert.deepEqual(all.sshAccess, createDeployedCluster().sshAccess);
    assert.equal(all.sshAccess.ssh[APP], "ssh -J debian@203.0.113.11 debian@198.51.100.31");
  });

  test("SSH does not use the addresses of a plan that failed", () => {
    const all = createDeployedCluster(
      stateWithOutputs((_, { ssh }) => ((ssh as Record<string, string>)["dev-lb-dc1"] = "ssh debian@203.0.113.9")),
    );
    assert.equal(all.sshAccess.ssh["dev-lb-dc1"], "ssh debian@203.0.113.11");
  });
});

describe("one finding per cause", () => {
  function wipe(seen: ClusterObservations, name: string): void {
    const { facts } = seen.inspections.find(({ machine }) => machine.name === name)!;
    // A fresh image has its own version of some files.
    const own: FileFacts = {
      state: "present",
      mode: "755",
      owner: "root:root",
      changed: 0,
      isUnchanged: false,
      text: "",
    };
    for (const path of facts.files.keys()) {
      facts.files.set(path, path === "/etc/nftables.conf" ? own : { state: "absent" });
    }
    facts.scripts = [];
    for (const unit of facts.units.values()) Object.assign(unit, { loaded: false, active: "inactive", enabled: "" });
    facts.addresses.clear();
    facts.routes.clear();
    facts.database.clear();
    facts.packages.clear();
    facts.runtimeStatusFiles.clear();
    facts.sysctls.clear();
    facts.listeners = [];
  }

  for (const name of ["dev-lb-dc2", APP, DATABASE]) {
    test(`an empty disk on ${name} causes a single finding`, () => {
      const all = createDeployedCluster();
      const findings = collectFindings(all, (seen) => {
        wipe(seen, name);
        for (const { facts } of seen.inspections) {
          for (const backend of facts.backends) if (backend.server === name) backend.status = "DOWN";
          if (name === DATABASE && facts.database.size > 0) facts.database.set("wsrep_cluster_size", "2");
        }
      });
      assert.equal(findings.length, 1, JSON.stringify(findings));
      assert.deepEqual([findings[0]!.where, findings[0]!.what, findings[0]!.severity], [name, "disk", "drift"]);
      assert.match(findings[0]!.found, /disk is empty.*: all deployed files are missing/);
      assert.deepEqual(findings[0]!.repair, { kind: "push-all" });
    });
  }

  test("a changed host key means an empty disk only if Nova relaunched the server after the last deployment", () => {
    const all = createDeployedCluster();
    const machine = Object.assign(
      all.machines.find(({ name }) => name === APP)!,
      { pushedAt: "2026-12-25T05:30:00.5Z" },
    );
    const said = (launched: string, reason = "Host key verification failed.", mark = "ha-cluster-first-host-key") =>
      collectFindings(all, (seen) => {
        seen.inspections = seen.inspections.filter((look) => look.machine.name !== APP);
        seen.unreachable = [{ name: APP, reason }];
        const metadata = { [mark]: "SHA256:first" };
        seen.servers = [
          {
            id: machine.server!.id,
            status: "ACTIVE",
            metadata,
            "OS-SRV-USG:launched_at": `2026-12-25T${launched}.000000`,
          },
        ];
      }).map(({ what, repair }) => [what, repair?.kind]);
    assert.deepEqual(said("05:30:01"), [["disk", "push-all"]]);
    for (const other of [
      said("05:29:59"),
      said("05:30:01", "Connection timed out"),
      said("05:30:01", undefined, "other"),
    ])
      assert.deepEqual(other, [["SSH", undefined]]);
  });

  for (const { left, same: isUnchanged } of [
    { left: "/opt/ha-cluster/ask.sh", same: false },
    { left: "/etc/nftables.conf", same: true },
  ]) {
    test(`a disk that still has ${left} does not count as empty`, () => {
      const findings = collectFindings(createDeployedCluster(), (seen) => {
        wipe(seen, APP);
        const { files } = seen.inspections.find(({ machine }) => machine.name === APP)!.facts;
        files.set(left, { state: "present", mode: "755", owner: "root:root", changed: 0, isUnchanged });
      });
      assert.ok(findings.length > 5);
      assert.ok(!findings.some(({ what }) => what === "disk"));
    });
  }

  test("an unreachable jump host causes no drift on the servers behind it", () => {
    const all = createDeployedCluster();
    const findings = collectFindings(all, (seen) => {
      const away = ["dev-lb-dc1", APP];
      seen.inspections = seen.inspections.filter(({ machine }) => !away.includes(machine.name));
      seen.unreachable = [
        { name: "dev-lb-dc1", reason: "timed out" },
        { name: APP, reason: "timed out", jump: "dev-lb-dc1" },
      ];
    });
    assert.deepEqual(
      findings.map(({ where, severity }) => [where, severity]),
      [
        [APP, "unknown"],
        ["dev-lb-dc1", "drift"],
      ],
    );
    assert.match(findings[0]!.found, /its jump host dev-lb-dc1 and all other load balancers are unreachable/);
  });

  test("an unreachable jump host does not explain a database missing from its cluster", () => {
    const findings = collectFindings(createDeployedCluster(), (seen) => {
      const away = ["dev-lb-dc2", DATABASE];
      seen.inspections = seen.inspections.filter(({ machine }) => !away.includes(machine.name));
      seen.unreachable = [
        { name: "dev-lb-dc2", reason: "timed out" },
        { name: DATABASE, reason: "timed out", jump: "dev-lb-dc2" },
      ];
      for (const { facts } of seen.inspections)
        if (facts.database.size > 0) facts.database.set("wsrep_cluster_size", "2");
    });
    assert.deepEqual(
      findings.filter(({ check }) => check === "databases").map(({ where, found: said }) => [where, said]),
      [
        ["dev-db-dc1", "2"],
        ["dev-db-dc3", "2"],
      ],
    );
  });

  test("an unreachable cloud causes a single finding", () => {
    const error = new Error("no route to it");
    const findings = collectFindings(createDeployedCluster(), (seen) =>
      Object.assign(seen, { rules: error, servers: error, ports: error }),
    );
    assert.deepEqual(
      findings.map(({ what, severity }) => [what, severity]),
      [["rules made by hand, servers, ports", "unknown"]],
    );
  });
});

test("a state with any resources missing causes no exception, and every incomplete server has a finding", async () => {
  const resources = createStateResources();
  const parts = resources.flatMap((each, index) =>
    [INSTANCE_TYPE, REMOTE_COMMAND_TYPE, PORT_TYPE].includes(each.type) ? [index] : [],
  );
  const names = Object.keys(resources[0]!.outputs!.servers as object);
  await fc.assert(
    fc.property(fc.subarray(parts), fc.subarray(names), fc.boolean(), (gone, unnamed, silent) => {
      const left = createStateResources().filter((_, index) => !gone.includes(index));
      const root = left[0]!.outputs! as { servers?: Record<string, unknown>; ssh: Record<string, unknown> };
      for (const name of unnamed) {
        Reflect.deleteProperty(root.servers!, name);
        Reflect.deleteProperty(root.ssh, name);
      }
      if (silent) delete left[0]!.outputs;
      const all = createDeployedCluster(left);
      const findings = collectFindings(all);
      const verdict = { deployed: all, observations: createHealthyObservations(all), findings };
      formatVerifyTable("dev", verdict, 1);
      formatVerifyJson("dev", verdict);
      const where = new Set(findings.map((each) => each.where));
      for (const index of gone) {
        const id = getResourceMachineId(resources[index]!);
        const known = left.some(
          (each) =>
            [INSTANCE_TYPE, REMOTE_COMMAND_TYPE, PORT_TYPE].includes(each.type) && getResourceMachineId(each) === id,
        );
        const planned = !silent && !unnamed.includes(`dev-${id}`);
        if (!known && !planned) continue;
        assert.ok(where.has(`dev-${id}`) || where.has(id), `${id} without ${resources[index]!.urn}`);
      }
    }),
    { numRuns: 150 },
  );
});
