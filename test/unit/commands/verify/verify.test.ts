import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { WrongCloudError } from "../../../../commands/recover/decide.ts";
import { checkPendingChanges, checkOutdatedPulumiState } from "../../../../commands/verify/checks/cloud.ts";
import {
  type Finding,
  LAST_RUN_FINDING_SUBJECT,
  PULUMI_STATE_FINDING_SUBJECT,
} from "../../../../commands/verify/finding.ts";
import type { PreviewStep } from "../../../../clients/pulumi/previewSteps.ts";
import { formatVerifyJson, formatVerifyTable, getVerifyExitCode } from "../../../../commands/verify/report.ts";
import { planRepairs, describeRepairRefusal } from "../../../../commands/verify/repair.ts";
import type { NeutronSecurityGroupRule } from "../../../../clients/openstack/neutron.ts";
import type { NovaServer } from "../../../../clients/openstack/nova.ts";
import { evaluateObservations } from "../../../../commands/verify/verify.ts";
import { OTHER_CERTIFICATE, PRIVATE_KEY } from "../../core/config/fixtures/pem.ts";
import { EXTERNAL_FAULT_CASES } from "./fixtures/externalFaultCases.ts";
import { STANDBY_BALANCER, SERVER_FAULT_CASES } from "./fixtures/serverFaultCases.ts";
import { simulateOutdatedScripts, overrideFileFacts } from "./fixtures/editObservations.ts";
import { createDeployedCluster, createHealthyObservations, MASTER, NOW, SAMPLE } from "./fixtures/cluster.ts";

describe("evaluating observations", () => {
  test("finds nothing in a healthy cluster", () => {
    const all = createDeployedCluster();
    assert.deepEqual(evaluateObservations(all, createHealthyObservations(all), NOW), []);
  });

  test("checks the files whose contents are deployed with the scripts", () => {
    const found = createDeployedCluster().machines.flatMap(({ files }) =>
      files.filter(({ path }) => path.endsWith("/sample/wsgi.py")),
    );
    assert.deepEqual(
      found.map(({ mode, part, text }) => [mode, part, text]),
      Array.from({ length: 3 }, () => ["644", "config", SAMPLE]),
    );
  });

  for (const { kind, change, check, where, what, severity = "drift", found, repair } of [
    ...SERVER_FAULT_CASES,
    ...EXTERNAL_FAULT_CASES,
  ]) {
    test(`finds: ${kind}`, () => {
      const all = createDeployedCluster();
      const observations = createHealthyObservations(all);
      change(observations, all);
      const findings = evaluateObservations(all, observations, NOW);
      assert.equal(findings.length, 1, JSON.stringify(findings));
      const [finding] = findings as [Finding];
      assert.deepEqual([finding.check, finding.where, finding.severity], [check, where, severity]);
      assert.match(finding.what, what);
      assert.match(finding.found, found);
      assert.notEqual(finding.hint, "");
      assert.equal(finding.repair?.kind, repair);
      assert.equal(getVerifyExitCode(findings), { drift: 1, warning: 0, unknown: 2 }[severity]);
      const strict = formatVerifyJson("dev", { deployed: all, observations, findings }, true);
      assert.match(strict, new RegExp(`"exitCode": ${{ drift: 1, warning: 3, unknown: 2 }[severity]}`));
    });
  }

  test("finds modified scripts on a server that an upgrade did not reach", () => {
    const all = createDeployedCluster();
    const seen = createHealthyObservations(all);
    simulateOutdatedScripts(seen, all, "ba9876543210");
    assert.deepEqual(
      evaluateObservations(all, seen, NOW).map(({ check, expected, found, repair }) => [
        check,
        expected,
        found,
        repair?.kind,
      ]),
      [
        ["files", "scripts 0123456789ab", "different scripts (ba9876543210)", "push"],
        ["versions", "the most recently deployed version", "0123456789ab", undefined],
      ],
    );
  });

  test("reports an unreachable server, and assumes that it may be the VRRP master", () => {
    const all = createDeployedCluster();
    const seen = createHealthyObservations(all);
    seen.inspections = seen.inspections.filter(({ machine }) => machine.name !== MASTER);
    seen.unreachable = [{ name: MASTER, reason: "Connection timed out" }];
    const findings = evaluateObservations(all, seen, NOW);
    assert.deepEqual(
      findings.map(({ check, where, found }) => [check, where, found]),
      [["reachability", MASTER, "Connection timed out"]],
    );
  });

  test("reports a leftover capacity probe with its delete command, and ignores other clusters' servers", () => {
    const all = createDeployedCluster();
    const seen = createHealthyObservations(all);
    const server = (id: string, name: string, metadata: Record<string, string>) => ({
      ...{ id, name, metadata },
      status: "ACTIVE",
    });
    const ours = `${all.machines[0]!.name}-room`;
    seen.servers = [
      ...(seen.servers as NovaServer[]),
      server("left", ours, { "ha-cluster-room": "dev" }),
      server("unmarked", ours, {}),
      server("other", "acme-lb-dc1-room", { "ha-cluster-room": "acme" }),
    ];
    assert.deepEqual(
      evaluateObservations(all, seen, NOW).map(({ what, severity, hint }) => [what, severity, hint]),
      [[`server ${ours}`, "drift", "openstack server delete left"]],
    );
  });

  test("ignores an earlier release's key pair, which only one operator can see", () => {
    const all = createDeployedCluster();
    const urn = "urn:pulumi:dev::ha-cluster::ha-cluster:index:Cluster$openstack:compute/keypair:Keypair::keypair";
    assert.deepEqual(
      evaluateObservations(all, { ...createHealthyObservations(all), drift: [{ op: "delete", urn }] }, NOW),
      [],
    );
  });

  test("ignores the firewall and sysctls of an existing host", () => {
    const all = createDeployedCluster();
    const relay = "/etc/systemd/system/ha-cluster-relay.service";
    const theirs = ["/etc/nftables.conf", "/etc/sysctl.d/50-ha-cluster.conf", relay];
    for (const machine of all.machines) machine.files = machine.files.filter(({ path }) => !theirs.includes(path));
    const seen = createHealthyObservations(all);
    for (const { facts } of seen.inspections) {
      facts.units.get("nftables.service")!.enabled = "disabled";
      facts.units.delete("ha-cluster-relay.service");
      facts.firewallDiff = ["< table inet filter {"];
      facts.sysctls.set("net.ipv4.ip_forward", "0").set("net.ipv4.ip_nonlocal_bind", "1");
    }
    assert.deepEqual(evaluateObservations(all, seen, NOW), []);
  });

  test("ignores pending updates and reboots of an existing host", () => {
    const all = createDeployedCluster();
    for (const machine of all.machines) machine.isCloudServer = false;
    const seen = createHealthyObservations(all);
    for (const { facts } of seen.inspections) {
      facts.updates.set("haproxy", "2.6.13-1");
      facts.packagesRequiringReboot.push("libc6");
    }
    assert.deepEqual(evaluateObservations(all, seen, NOW), []);
  });

  test("the content of a secret file is never shown", () => {
    const all = createDeployedCluster();
    const seen = createHealthyObservations(all);
    overrideFileFacts(seen, STANDBY_BALANCER, "/etc/haproxy/certs/www.pem", { isUnchanged: false, text: PRIVATE_KEY });
    const verdict = { deployed: all, observations: seen, findings: evaluateObservations(all, seen, NOW) };
    const shown = formatVerifyJson("dev", verdict) + formatVerifyTable("dev", verdict, 1);
    assert.match(shown, /www\.pem/);
    assert.ok(!shown.includes(PRIVATE_KEY.split("\n")[1]!));
  });
});

describe("certificates", () => {
  function found(change: (pem: string) => string, now = NOW): [string, string][] {
    const all = createDeployedCluster();
    for (const { files } of all.machines) {
      for (const each of files) if (each.path.endsWith("www.pem")) each.text = change(each.text);
    }
    return evaluateObservations(all, { ...createHealthyObservations(all), urlProbes: [] }, now)
      .filter(({ check }) => check === "certificates")
      .map(({ severity, found: said }) => [severity, said]);
  }
  const same = (pem: string): string => pem;

  test("cause a warning three weeks before expiry, and a failure one week before", () => {
    assert.deepEqual(found(same, new Date("2126-10-08T19:00:00Z")), []);
    assert.deepEqual(found(same, new Date("2126-10-09T20:00:00Z")), [["warning", "expires on 2126-10-29, in 19 days"]]);
    assert.deepEqual(found(same, new Date("2126-10-23T20:00:00Z")), [["drift", "expires on 2126-10-29, in 5 days"]]);
    assert.deepEqual(found(same, new Date("2126-10-30T20:00:00Z")), [["drift", "expired on 2126-10-29"]]);
  });

  test("must match their key", () => {
    assert.deepEqual(
      found((pem) => pem.replace(/-----BEGIN CERT[\s\S]*?END CERTIFICATE-----\n/, OTHER_CERTIFICATE)),
      [["drift", "the key of a different certificate"]],
    );
  });

  test("must include their issuer", () => {
    const [[severity, said]] = found((pem) => pem.replace(/(?=-----BEGIN PRIVATE)/, OTHER_CERTIFICATE)) as [
      [string, string],
    ];
    assert.equal(severity, "drift");
    assert.match(said, /CN=other\.acme\.example/);
  });

  test("are listed with their expiry dates", () => {
    const all = createDeployedCluster();
    const verdict = { deployed: all, observations: createHealthyObservations(all), findings: [] };
    assert.match(formatVerifyTable("dev", verdict, 1), /^certificates: www expires 2126-10-29$/m);
    assert.match(formatVerifyJson("dev", verdict), /"certificates": \{\s+"www": "2126-10-29"/);
  });

  test("must be readable", () => {
    assert.deepEqual(
      found(() => "nothing"),
      [["drift", "unreadable"]],
    );
  });
});

test("distinguishes an interrupted run from a changed stack file", () => {
  const step = (create: string, more: Partial<PreviewStep> = {}): PreviewStep => ({
    ...{
      op: "update",
      urn: "urn:pulumi:dev::ha-cluster::command:remote:Command::lb-dc1-scripts",
      diffReasons: ["create", "update"],
    },
    oldState: { type: "command:remote:Command", inputs: { create: "sudo -n sh # after: restarted # as debian" } },
    newState: { type: "command:remote:Command", inputs: { create } },
    ...more,
  });
  const said = (...steps: PreviewStep[]): string => checkPendingChanges(steps)[0]!.what;
  const again = step("sudo -n sh # after: restarted; rollout 4 was cut # as debian");
  assert.deepEqual(checkPendingChanges([]), []);
  assert.equal(said(again), LAST_RUN_FINDING_SUBJECT);
  const urn = "urn:pulumi:dev::ha-cluster::command:remote:CopyToRemote::lb-dc1-copy";
  const copied: PreviewStep = { op: "update", urn, diffReasons: ["source"] };
  assert.equal(said(copied, again), LAST_RUN_FINDING_SUBJECT);
  assert.equal(said(copied), "stack file and program");
  for (const other of [
    step("sudo -n sh # after: rollout 4 was cut # as admin"),
    step("sh # after: rollout 4 was cut # as debian"),
    { ...again, diffReasons: ["create", "stdin"] },
    { ...again, diffReasons: [] },
    { ...again, urn: "urn:pulumi:dev::ha-cluster::openstack:networking/port:Port::lb-dc1-internal" },
  ])
    assert.equal(said(again, other), "stack file and program");
});

describe("repairs", () => {
  const finding = (repair: Finding["repair"], where = STANDBY_BALANCER): Finding => ({
    ...{ check: "files", where, what: "", severity: "drift", expected: "", found: "", hint: "" },
    ...(repair ? { repair } : {}),
  });

  test("replace each Command once, and refresh only for cloud drift", () => {
    const all = createDeployedCluster();
    const push = finding({ kind: "push", part: "config" });
    const urnOf = all.machines.find(({ name }) => name === STANDBY_BALANCER)!.commands.config!;
    assert.deepEqual(planRepairs([push, push], all), {
      rules: [],
      inMaintenance: [],
      attach: [],
      up: ["--replace", urnOf],
    });
    assert.deepEqual(planRepairs([finding({ kind: "refresh" }, "cloud")], all), {
      rules: [],
      inMaintenance: [],
      attach: [],
      up: ["--refresh"],
    });
    assert.deepEqual(planRepairs([finding({ kind: "delete-rule", id: "r" }), finding({ kind: "unmark" })], all), {
      rules: ["r"],
      inMaintenance: [STANDBY_BALANCER],
      attach: [],
    });
    assert.deepEqual(planRepairs([finding(undefined)], all), { rules: [], inMaintenance: [], attach: [] });
  });

  test("are refused if the stack file has changed or cannot be compared", () => {
    const stack = { ...finding(undefined, "stack"), check: "stack" } as const;
    assert.equal(describeRepairRefusal([finding(undefined)]), undefined);
    assert.match(describeRepairRefusal([{ ...stack, severity: "warning" }])!, /has changed since the last deployment/);
    assert.match(describeRepairRefusal([{ ...stack, severity: "unknown" }])!, /cannot compare the stack file/);
    const [older] = checkOutdatedPulumiState(["server app-dc1-1: the state has a, which is gone, and gets b"]);
    assert.match(
      describeRepairRefusal([older!])!,
      /^Repair refused: run ha-cluster recover run first: .*the state is outdated/,
    );
    assert.match(describeRepairRefusal([{ ...stack, severity: "warning" }, older!])!, /recover/);
    assert.deepEqual(checkOutdatedPulumiState([]), []);
  });

  test("a cloud that does not match the state is reported first and blocks all repairs", () => {
    const all = createDeployedCluster();
    const strange = { ...(createHealthyObservations(all).rules as [NeutronSecurityGroupRule])[0], id: "strange" };
    const unknown = new WrongCloudError("6 of 10 things are gone. Is it the right one?");
    const findings = evaluateObservations(all, { ...createHealthyObservations(all), rules: [strange], unknown }, NOW);
    assert.deepEqual(
      findings.map(({ what }) => what === PULUMI_STATE_FINDING_SUBJECT),
      [true, false],
    );
    assert.equal(findings[0]!.found, "6 of 10 things are gone. Is it the right one?");
    assert.equal(getVerifyExitCode(findings), 1);
    assert.match(
      describeRepairRefusal(findings)!,
      /^Repair refused: run pulumi up --refresh \(after checking that this is the right cloud\) first/,
    );
  });

  test("with an outdated state, every hint says to recover the state first", () => {
    const all = createDeployedCluster();
    const seen = {
      ...createHealthyObservations(all),
      unknown: ["server app-dc1-1: it is there (b), the state gets it"],
    };
    const strange = { ...(createHealthyObservations(all).rules as [NeutronSecurityGroupRule])[0], id: "strange" };
    const [rule, state] = evaluateObservations(all, { ...seen, rules: [strange] }, NOW);
    assert.deepEqual([state!.what, state!.hint], [PULUMI_STATE_FINDING_SUBJECT, "ha-cluster recover run"]);
    assert.match(rule!.hint, /^first ha-cluster recover run; then ha-cluster verify/);
  });
});
