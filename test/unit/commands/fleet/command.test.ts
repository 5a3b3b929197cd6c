import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { type FleetCommandOptions, runFleetCommand, selectStacks } from "../../../../commands/fleet/command.ts";
import { formatFleetRows, STATUS_COLUMNS } from "../../../../commands/fleet/formatFleetRows.ts";
import { PACKAGE_ROOT } from "../../../../clients/project.ts";
import { HEALTHY_STATUS, stubFleet } from "./stubFleet.ts";
import type { FleetRow } from "../../../../commands/fleet/collectRows.ts";
import { FleetMember } from "../../../../commands/fleet/fleetMember.ts";
import { pulumiChange } from "../../../../commands/fleet/changes.ts";
import { type StatusJson, summarizeMemberStatus } from "../../../../commands/fleet/inspectMember.ts";
import { rollOutInWaves } from "../../../../commands/fleet/rollOutInWaves.ts";
import { temporaryFolder } from "../../../support/folder.ts";

function openFleet(t: TestContext, stacks: string[]) {
  const folder = temporaryFolder();
  t.after(folder.remove);
  const project = stubFleet(folder.path, stacks);
  const write = (name: string, text: string) => writeFileSync(join(folder.path, name), text);
  let printed = "";
  t.mock.method(console, "log", (text: string) => (printed += text));
  t.mock.method(console, "error", () => undefined);
  const run = async (action: string, options: Partial<FleetCommandOptions> = {}) => {
    printed = "";
    write("calls", "");
    const code = await runFleetCommand(project, { parallel: 2, json: true, yes: true, ...options }, [action]);
    const rows = (JSON.parse(printed) as { stacks: FleetRow[] }).stacks;
    const calls = readFileSync(join(folder.path, "calls"), "utf8").match(/^(up|patch|verify) .*/gm) ?? [];
    return { rows, calls, outcome: [code, ...rows.map(({ result }) => result)].join(" ") };
  };
  return { project, write, run };
}

for (const action of ["up", "patch"])
  test(`fleet ${action} stops at a failed canary, verification or wave, and resumes there`, async (t) => {
    const { write, run } = openFleet(t, ["a", "b", "c", "d", "e"]);
    assert.deepEqual((await run(action, { dryRun: true })).calls, []);
    write(`b.${action}`, "echo broken; exit 1");
    const failed = await run(action, { canary: "b" });
    assert.deepEqual([failed.calls, failed.rows[1]!.details], [[`${action} b`], ["broken"]]);
    assert.match(readFileSync(failed.rows[1]!.log, "utf8"), /broken/);

    write(`b.${action}`, "");
    write("b.verify", `echo '{ "exitCode": 1, "findings": [] }'; exit 1`);
    assert.equal((await run(action)).outcome, "1 untouched unverified untouched untouched untouched");
    assert.deepEqual((await run(action)).calls, ["verify b"]);

    write("b.verify", "");
    write(`c.${action}`, "echo 'created by ann@admin1 (pid 7) at 2027-01-02T10:00:00Z' >&2; exit 1");
    assert.equal((await run(action)).outcome, "1 done done locked done untouched");
    write(`c.${action}`, "");
    assert.equal((await run(action)).outcome, "0 unchanged unchanged done unchanged done");
    assert.deepEqual((await run(action)).calls, []);
  });

test("fleet up applies nothing that was refused, declined or edited after the preview", async (t) => {
  const { project, write, run } = openFleet(t, ["a", "b"]);
  const diagnosticEvent = { severity: "warning", message: "`pulumi up` will be refused:" };
  write("b.preview", `echo '${JSON.stringify({ diagnosticEvent })}' >"$events"`);
  assert.equal((await run("up")).outcome, "1 pending refused");
  write("b.preview", "");
  const options = { parallel: 1, approve: () => Promise.resolve(false), log: () => undefined };
  assert.equal(
    (await rollOutInWaves([new FleetMember(project, "a", "up")], pulumiChange, options))[0]!.result,
    "untouched",
  );
  write("a.up", "echo '  image: other' >>Pulumi.b.yaml");
  assert.deepEqual((await run("up")).calls, ["up a", "verify a"]);
});

test("fleet patch skips existing hosts, and a cloud stack must name its login", async (t) => {
  const { write, run } = openFleet(t, ["a"]);
  write("Pulumi.b.yaml", "config: { machines: { source: existing } }");
  assert.equal((await run("patch")).outcome, "0 done skipped");
  write("Pulumi.a.yaml", "config: { datacenters: {} }");
  assert.equal((await run("verify")).outcome, "1 failed passed");
});

test("a stack's processes get only its own passphrase and cloud login", async (t) => {
  const stacks = ["file", "kms", "matching", "other"];
  const { project, write, run } = openFleet(t, stacks);
  Object.assign(project.env, {
    PULUMI_CONFIG_PASSPHRASE: "lab",
    OS_CLOUD: "lab-dev",
    OS_PASSWORD: "x",
    HA_CLUSTER_LOST_SERVERS: "db-dc1",
  });
  const devFile = readFileSync(join(PACKAGE_ROOT, "Pulumi.dev.yaml"), "utf8");
  write(".ha-cluster-file", "own");
  write("Pulumi.matching.yaml", devFile);
  write("Pulumi.other.yaml", devFile.replace(/(encryptionsalt: v1:)..../, "$1AAAA"));
  for (const stack of stacks) write(`${stack}.status`, "env | sort >&2");
  const { rows, outcome } = await run("status");
  assert.equal(outcome, "1 healthy healthy healthy failed");
  assert.deepEqual(
    rows.map(({ log }) => readFileSync(log, "utf8").match(/^(PULUMI|OS|HA)_.*/gm)),
    [
      [`PULUMI_CONFIG_PASSPHRASE_FILE=${project.folder}/.ha-cluster-file`],
      null,
      ["OS_CLOUD=lab-dev", "OS_PASSWORD=x", "PULUMI_CONFIG_PASSPHRASE=lab"],
      null,
    ],
  );
});

test("stacks are selected by name or pattern, and a typo is an error", () => {
  const all = ["a.b", "axb", "shop-1", "shop-2"];
  assert.deepEqual(selectStacks(all, ["shop-*", "a.b", "shop-2"], ["*1"]), ["shop-2", "a.b"]);
  assert.throws(() => selectStacks(all, [], ["shop"]), /No stack matches "shop"/);
});

test("the status row shows health, version, the oldest backup, the next expiry and unsilenced alerts", () => {
  const formatRow = (changes: Partial<StatusJson>) => {
    const row = { stack: "a", log: "", ...summarizeMemberStatus({ ...HEALTHY_STATUS, ...changes }) };
    return formatFleetRows([row], STATUS_COLUMNS).split("\n").at(-1)!.replace(/ +/g, " ");
  };
  const alert = {
    name: "DiskFull",
    summary: "",
    severity: "warning",
    server: null,
    command: "",
    since: "",
    labels: {},
  };
  const alerts = { firing: [true, false].map((silenced) => ({ ...alert, silenced })), silences: [] };
  const lastUp = { number: 1, ended: true, by: { who: "ann", at: "", version: "1.2.3" } };
  const backups = [1, 5].map((hours) => ({
    name: "",
    takenAt: new Date(Date.now() - hours * 3_600_000).toISOString(),
  }));
  const certificates = ["2040-01-01", "2039-01-01"].map((expires) => ({ name: "", expires, daysLeft: 9 }));
  assert.equal(formatRow({ alerts, lastUp, backups, certificates }), "a DEGRADED yes 1.2.3 5.0 h ago 2039-01-01 1");
  assert.equal(formatRow({ vips: [{ address: "192.0.2.1", holders: [] }] }), "a DOWN no - - - -");
  assert.match(formatRow({ lastUp: { ...lastUp, ended: false } }), /DEGRADED/);
  assert.match(formatRow({ operation: { command: "patch", who: "ann", since: "" } }), /LOCKED/);
  assert.match(formatRow({ reportedBy: null, unreachable: [{ server: "lb1", reason: "" }] }), /UNREACHABLE/);
});
