import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { formatStatus } from "../../../../../commands/status/formatStatus.ts";
import type { Stack } from "../../../../../clients/pulumi/stack.ts";
import { resolveDrainTargetServer } from "../../../../../commands/server/findServer.ts";
import { checkRepairSafety } from "../../../../../commands/verify/consequences.ts";
import { parseMachineFacts } from "../../../../../commands/verify/gather/facts.ts";
import { buildInspectionScript } from "../../../../../commands/verify/gather/machine.ts";
import { planRepairs } from "../../../../../commands/verify/repair.ts";
import {
  checkReplacementSafety,
  findReplacementTarget,
  judgeReplacement,
  recreateServer,
} from "../../../../../commands/replace/replace.ts";
import { summarizeStatus } from "../../../../../commands/status/status.ts";
import { type ClusterObservations, evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, createStateResources, NOW } from "../fixtures/cluster.ts";
import { APP, getServerFacts } from "../fixtures/editObservations.ts";
import { PACEMAKER_OUTPUT } from "../fixtures/pacemakerOutput.ts";

const CLUSTER = createDeployedCluster(
  createStateResources({
    storage: { size: 1 },
    appServers: { app: { runtime: "python", perDatacenter: 1, shared: ["uploads"] } },
  }),
);
const [SECONDARY, PRIMARY, QUORUM] = ["dev-storage-dc1", "dev-storage-dc2", "dev-storage-dc3"] as const;

/** Differences from a healthy cluster: each server's `@storage` section (null if unreachable), and one XML edit. */
interface Scenario {
  primary?: string | null;
  secondary?: string | null;
  quorum?: string | null;
  xml?: [string | RegExp, string];
}

const drbd = (role: string, connection = "Connected", disk = "UpToDate") =>
  `drbd  0: cs:${connection} ro:${role}/Unknown ds:${disk}/DUnknown C r-----\n`;
const setAttribute = (element: string, name: string, value: boolean | string): Scenario => ({
  xml: [new RegExp(`(${element}[^>]* ${name}=")\\w+`), `$1${value}`],
});
const addConstraint = (id: string): Scenario => ({
  xml: ["<constraints>", `$&<rsc_location rsc="drbd-clone" id="${id}"/>`],
});
const addFailure = (action: string): Scenario => ({
  xml: ["<status", `<failure op_key="${action}" node="${SECONDARY}" exitstatus="error"/>$&`],
});

const RESYNC = { primary: drbd("Primary", "SyncSource"), secondary: drbd("Secondary", "SyncTarget", "Inconsistent") };
const SPLIT_BRAIN = { secondary: `${drbd("Secondary", "StandAlone")}split-brain` };
const MAINTENANCE = setAttribute("cluster_options", "maintenance-mode", true);
const NO_QUORUM = setAttribute("current_dc", "with_quorum", false);
const STANDBY = setAttribute(SECONDARY, "standby", true);

function observe({ primary = drbd("Primary"), secondary = drbd("Secondary"), quorum = "", xml = ["", ""] }: Scenario) {
  const observations = createHealthyObservations(CLUSTER);
  for (const [name, section] of Object.entries({ [PRIMARY]: primary, [SECONDARY]: secondary, [QUORUM]: quorum })) {
    if (section === null) {
      observations.inspections = observations.inspections.filter(({ machine }) => machine.name !== name);
      observations.unreachable.push({ name, reason: "timed out" });
      continue;
    }
    const output = `@pacemaker\n${PACEMAKER_OUTPUT.replace(...xml)}\n@storage\n${section}\n@end`;
    getServerFacts(observations, name).storage = parseMachineFacts(name, output, { before: 0, after: 0 }).storage;
  }
  return observations;
}

const verify = (observations: ClusterObservations) => ({
  deployed: CLUSTER,
  observations,
  findings: evaluateObservations(CLUSTER, observations, NOW),
});

describe("verifying the storage", () => {
  const cases: [string, Scenario, string[]][] = [
    ["a healthy cluster", {}, []],
    ["two primaries", { secondary: drbd("Primary") }, ["drift primary"]],
    ["no primary", { primary: drbd("Secondary") }, ["drift primary"]],
    ["an unreachable primary", { primary: null }, ["drift SSH"]],
    ["stopped DRBD", { secondary: "" }, ["drift DRBD"]],
    ["a split brain", SPLIT_BRAIN, ["drift split brain"]],
    ["lost quorum", NO_QUORUM, ["drift quorum"]],
    ["stopped Pacemaker", { xml: [/[^]*/, ""] }, ["drift Pacemaker"]],
    ["an offline node", setAttribute(QUORUM, "online", false), ["drift membership"]],
    ["stopped NFS", setAttribute('id="nfs"', "role", "Stopped"), ["drift NFS"]],
    ["an unmanaged resource", setAttribute('id="vip"', "managed", false), ["drift resource vip"]],
    ["a leftover ban", addConstraint("cli-ban-x"), ["drift constraint cli-ban-x"]],
    [
      "DRBD fencing while in sync",
      addConstraint("drbd-fence-by-handler-x"),
      ["drift constraint drbd-fence-by-handler-x"],
    ],
    ["DRBD fencing during a resync", { ...RESYNC, ...addConstraint("drbd-fence-by-handler-x") }, ["drift DRBD"]],
    ["standby mode", STANDBY, ["drift standby mode"]],
    ["cluster maintenance", MAINTENANCE, ["drift maintenance mode"]],
    ["node maintenance", setAttribute(PRIMARY, "maintenance", true), ["drift maintenance mode"]],
    ["a failed start", addFailure("nfs_start_0"), ["drift action nfs_start_0"]],
    ["a failed monitor", addFailure("nfs_monitor_30000"), ["warning action nfs_monitor_30000"]],
    ["disabled fencing", setAttribute("cluster_options", "stonith-enabled", false), ["drift fencing"]],
    [
      "a full disk",
      { primary: `${drbd("Primary")}capacity 4096 100 4 100 9` },
      ["warning /srv/storage (files)", "drift /srv/storage (space)"],
    ],
    ["softdog", { primary: `${drbd("Primary")}watchdog Software Watchdog` }, ["warning watchdog"]],
    ["a hypervisor's watchdog", { primary: `${drbd("Primary")}watchdog i6300ESB timer` }, []],
  ];
  for (const [name, scenario, expected] of cases)
    test(`${name}: reports ${expected.join(", ") || "nothing"}, and plans no repair`, () => {
      const { findings } = verify(observe(scenario));
      assert.deepEqual([...new Set(findings.map(({ severity, what }) => `${severity} ${what}`))], expected);
      assert.equal(planRepairs(findings, CLUSTER).up, undefined);
    });

  test("repairs a stopped daemon with a push, except during a split brain or maintenance", () => {
    const repairs = [{}, SPLIT_BRAIN, MAINTENANCE].map((scenario) => {
      const observations = observe(scenario);
      getServerFacts(observations, QUORUM).units.get("pacemaker.service")!.active = "inactive";
      return planRepairs(verify(observations).findings, CLUSTER).up?.[1]?.split("::").at(-1);
    });
    assert.deepEqual(repairs, ["storage-dc3-config", undefined, undefined]);
  });

  test("a repair sets up the volume of a rebuilt server, and never deletes a storage server", () => {
    const observations = observe({});
    getServerFacts(observations, SECONDARY).files.clear();
    assert.match(planRepairs(verify(observations).findings, CLUSTER).up!.join(), /::storage-dc1-volume/);
    const actions = [{ name: PRIMARY, role: "storage", action: "replace" }] as const;
    assert.match(checkRepairSafety(actions, [], undefined, { replaceServers: true })!, /ha-cluster replace/);
  });

  test("reports a missing or unresponsive NFS mount, and repairs only a missing one", () => {
    const repairs = ["mounted", "missing", "unresponsive"].map((state) => {
      const observations = observe({});
      getServerFacts(observations, APP).nfsMount = state;
      return verify(observations).findings.map(({ repair }) => repair?.kind);
    });
    assert.deepEqual(repairs, [[], ["push"], [undefined]]);
    assert.match(buildInspectionScript(findReplacementTarget(APP, CLUSTER)), /^NFS_MOUNT_POINT=\/srv/m);
    assert.match(buildInspectionScript(findReplacementTarget(APP, createDeployedCluster())), /^NFS_MOUNT_POINT=$/m);
  });
});

describe("replacing a storage server", () => {
  const secondary = drbd("Secondary", "WFConnection");
  const [none, dataNodes] = [[], [SECONDARY, PRIMARY]];
  const cases: [name: string, scenario: Scenario, allowed: string[], allowedWithNewVolume: string[]][] = [
    ["a healthy cluster", {}, [...dataNodes, QUORUM], dataNodes],
    ["a resync", RESYNC, [SECONDARY, QUORUM], [SECONDARY]],
    ["a disconnected secondary", { secondary }, [SECONDARY, QUORUM], [SECONDARY]],
    ["a secondary in standby", STANDBY, [SECONDARY, QUORUM], [SECONDARY]],
    ["a failed start on the secondary", addFailure("nfs_start_0"), [SECONDARY, QUORUM], [SECONDARY]],
    ["a dead quorum node", { quorum: null, ...setAttribute(QUORUM, "online", false) }, [QUORUM], none],
    ["a dead secondary", { secondary: null, ...setAttribute(SECONDARY, "online", false) }, [SECONDARY], [SECONDARY]],
    [
      "a dead primary before fencing",
      { primary: null, secondary, ...setAttribute(PRIMARY, "unclean", true) },
      [PRIMARY],
      none,
    ],
    ["two unreachable servers", { primary: null, quorum: null, secondary, ...NO_QUORUM }, [SECONDARY], none],
  ];
  for (const [name, scenario, ...expected] of cases)
    test(`allows only the safe replacements with ${name}`, () => {
      const result = verify(observe(scenario));
      const allowed = [false, true].map((newVolume) =>
        [...dataNodes, QUORUM].filter(
          (server) =>
            checkReplacementSafety(findReplacementTarget(server, CLUSTER), result, { newVolume }) === undefined,
        ),
      );
      assert.deepEqual(allowed, expected);
    });

  test("succeeds with a notice while DRBD is still copying, but not with any other drift", () => {
    const results = [{}, RESYNC, { ...RESYNC, ...STANDBY }, { secondary }].map((scenario) => {
      const { exitCode, notice } = judgeReplacement(verify(observe(scenario)));
      return [exitCode, notice !== undefined];
    });
    assert.deepEqual(results, [
      [0, false],
      [0, true],
      [1, true],
      [1, false],
    ]);
  });

  test("replaces the volume only with --new-volume", async () => {
    const runs: string[][] = [];
    const stack = { up: (args: string[]) => runs.push(args.map((arg) => arg.split("::").at(-1)!)) } as unknown as Stack;
    for (const newVolume of [false, true])
      await recreateServer(stack, findReplacementTarget(PRIMARY, CLUSTER), verify(observe({})), {
        newVolume,
        skipDecommission: true,
        log: () => undefined,
      });
    assert.deepEqual(runs, [
      ["--replace", "storage-dc2"],
      ["--replace", "storage-dc2", "--replace", "storage-dc2-data"],
    ]);
  });
});

test("status shows the storage roles, free space, problems and last backup", () => {
  const observations = observe({ ...STANDBY, primary: `${drbd("Primary")}capacity 4096 262144 131072 9 9` });
  getServerFacts(observations, PRIMARY).backup.set("newest", "0");
  const text = formatStatus("dev", summarizeStatus(CLUSTER, observations, NOW), NOW);
  assert.match(text, /Storage \(198\.51\.100\.\d+, 0\.5 of 1\.0 GiB free\)\n.*dc1 +secondary +Connected, UpToDate\n/);
  assert.match(text, /dc2 +primary .*\n.*dc3 +quorum +online\n +PROBLEM: dev-storage-dc1 standby mode: on/);
  assert.match(text, /Last backup\n +storage +none yet/);
});

test("draining a storage server is refused with a pointer to patch", () => {
  assert.throws(() => resolveDrainTargetServer(PRIMARY, CLUSTER, []), /patch --only storage-dc2/);
});
