import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerFiles } from "../../../core/tiers/app/render/server.ts";
import type { AppOptions } from "../../../core/tiers/app/options.ts";
import { checkDaemons } from "../../../commands/verify/checks/daemons.ts";
import { checkJobConnections, checkLastJobRuns } from "../../../commands/verify/checks/jobsAndWorkers.ts";
import { checkFailedSystemdUnits } from "../../../commands/verify/checks/system.ts";
import { parseMachineFacts } from "../../../commands/verify/gather/facts.ts";
import { buildInspectionScript } from "../../../commands/verify/gather/machine.ts";
import { SAMPLES } from "../../support/samples.ts";
import {
  addBalancerAddresses,
  allowSampleApp,
  APP_GROUP,
  BALANCER_ADDRESSES,
  bootApp,
  pushApp,
} from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { wsgiAppReturning } from "../harness/releases.ts";
import { testNetworkSpec } from "../harness/rendered.ts";
import { Site } from "../harness/site.ts";

// These tests use the real timers, so each occurrence takes a minute.

const everyMinute = (command: string) => ({ schedule: "* * * * *", command });
const tick = everyMinute(
  'echo "$(($(date +%s) / 60)) $(id -un) $PWD ${DATABASE_PASSWORD}" $(grep Seccomp: /proc/$$/status) >>/srv/ticks',
);

let site: Site;
const machines: Machine[] = [];
const deployed = new Map<Machine, DeployedMachine>();
let firstMinute: number;

/** Deploys one server of the group, which consists of the machines booted so far. */
async function deploy(machine: Machine, jobs: AppOptions["jobs"], release = "releases/one"): Promise<void> {
  const spec = testNetworkSpec();
  spec.appServers[0]!.jobs = jobs;
  const plan = createPlan(spec);
  const members = plan.appServers.slice(0, machines.length);
  const node = members[machines.indexOf(machine)]!;
  const neighbours = members.filter((each) => each !== node).map(({ internal }) => internal);
  const files = renderAppServerFiles(plan, { ...node, neighbours, release }, SAMPLES);
  assertDone(await pushApp(machine, node, bundleFiles(files)));
  deployed.set(machine, { id: node.id, name: machine.name, role: node.role, files } as unknown as DeployedMachine);
}

async function bootMember(): Promise<Machine> {
  const machine = await bootApp(site, `app${machines.length + 1}`, APP_GROUP[machines.length]!);
  await allowSampleApp(machine);
  await machine.output("install -o www-data /dev/null /srv/ticks");
  for (const name of ["one", "two"])
    await machine.run(
      `mkdir -p /srv/app/releases/${name} && cat >/srv/app/releases/${name}/wsgi.py`,
      wsgiAppReturning(name),
    );
  machines.push(machine);
  return machine;
}

const currentMinute = (): number => Math.floor(Date.now() / 60_000);

/** Reads the runs of the `tick` job from the machines' disks, which also works for a machine without power. */
function readTicks(): { machine: Machine; minute: number; line: string }[] {
  return machines.flatMap((machine) =>
    (readFileSync(join(site.directory, machine.name, "root/srv/ticks"), "utf8").match(/.+/g) ?? []).map((line) => ({
      machine,
      minute: parseInt(line),
      line,
    })),
  );
}

/** Waits for the next run of the scheduled job `tick` to finish, and checks that the job has run once in every minute. */
async function waitForNextTick(running = machines) {
  const next = currentMinute() + 1;
  const findRun = () => Promise.resolve(readTicks().find(({ minute }) => minute === next));
  const run = await until("the next run", findRun, Boolean, { seconds: 120 });
  for (const machine of running) await waitForOutput(machine, "systemctl is-active app-job-tick", /inactive/);
  firstMinute ||= next;
  const minutes = readTicks()
    .map(({ minute }) => minute)
    .filter((minute) => minute >= firstMinute && minute <= next);
  assert.deepEqual(
    minutes.sort(),
    Array.from({ length: next - firstMinute + 1 }, (_, index) => firstMinute + index),
  );
  return run!;
}

const waitForOutput = (machine: Machine, command: string, pattern: RegExp) =>
  until(
    `${command} on ${machine.name}`,
    () => machine.run(command),
    ({ stdout }) => pattern.test(stdout),
    { seconds: 60, intervalMs: 1000 },
  );

async function verify(selected = machines): Promise<string> {
  const servers = await Promise.all(
    selected.map(async (each) => {
      const machine = deployed.get(each)!;
      const { stdout } = await each.run("sh", buildInspectionScript(machine));
      return { machine, facts: parseMachineFacts(each.name, stdout, { before: 0, after: 0 }) };
    }),
  );
  return servers
    .flatMap(({ machine, facts }) => [...checkDaemons(machine, facts), ...checkFailedSystemdUnits(machine, facts)])
    .concat(checkLastJobRuns(servers), servers.flatMap(checkJobConnections))
    .map(({ what, found }) => `${what}: ${found}`)
    .filter((line) => line.includes("job"))
    .join("\n");
}

const outputOnAll = (command: string) => Promise.all(machines.map((machine) => machine.output(command)));
const COUNT_SLOW_RUNS = "pgrep -cxf 'sleep 3600' || :";
const PRINT_APP_PID = "systemctl show -p MainPID app";

before(async () => {
  site = Site.open();
  addBalancerAddresses(site);
  for (const machine of [await bootMember(), await bootMember()]) await deploy(machine, {});
});
after(() => site.close());

test("new jobs run on one server, with the application's user, environment and sandbox, and without a restart", async () => {
  const pids = await outputOnAll(PRINT_APP_PID);
  const jobs = {
    tick,
    slow: everyMinute("sleep 3600"),
    broken: everyMinute("echo no such table; exit 3"),
    rare: { schedule: "7 4 29 feb *", command: "false" },
  };
  for (const machine of machines) await deploy(machine, jobs);
  assert.match(
    (await waitForNextTick()).line,
    /^\d+ www-data \/srv\/app\/releases\/one a password of the tests Seccomp: 2$/,
  );
  assert.deepEqual(await outputOnAll(PRINT_APP_PID), pids);
});

test("a job that is started outside its schedule does not run", async () => {
  await machines[0]!.output("systemctl start --wait app-job-rare");
  await waitForOutput(machines[0]!, "journalctl -u app-job-rare", /not due now/);
});

test("a run does not overlap the previous one, and a server that is leaving service yields to its peer", async () => {
  await machines[0]!.output("mkdir -p /run/ha-cluster && touch /run/ha-cluster/leaving");
  assert.equal((await waitForNextTick([machines[1]!])).machine.name, "app2");
  await machines[0]!.output("rm /run/ha-cluster/leaving");
  await until(
    "a skipped run",
    () => outputOnAll("journalctl -u app-job-slow"),
    (logs) => logs.join().includes("previous run has not finished"),
  );
  assert.deepEqual((await outputOnAll(COUNT_SLOW_RUNS)).sort(), ["0", "1"]);
});

test("verify reports a failed last run once, and the journal has its output", async () => {
  assert.match(await verify(), /^job broken: the run at \S+ UTC exited with code 3$/);
  await waitForOutput(machines[1]!, "journalctl -u app-job-broken.run.service", /no such table/);
});

test("jobs continue when either of two servers loses power, and do not repeat when it returns", async () => {
  const isSlowOnFirst = (await machines[0]!.output(COUNT_SLOW_RUNS)) === "1";
  await waitForNextTick();
  for (const lost of isSlowOnFirst ? machines : machines.toReversed()) {
    const survivor = machines.find((machine) => machine !== lost)!;
    lost.powerOff();
    await waitForNextTick([survivor]);
    await waitForOutput(survivor, COUNT_SLOW_RUNS, /1/);
    await lost.powerOn();
    assert.match(await verify([lost]), /job slow: .* was interrupted/);
    await waitForNextTick();
  }
});

test("a push stops removed jobs and starts stopped timers, without restarting the application", async () => {
  const pids = await outputOnAll(PRINT_APP_PID);
  await machines[0]!.output("systemctl stop app-job-tick.timer");
  assert.match(await verify([machines[0]!]), /app-job-tick.timer: inactive/);
  await deploy(machines[0]!, { tick });
  await deploy(machines[1]!, { tick });
  assert.deepEqual(await outputOnAll(COUNT_SLOW_RUNS), ["0", "0"]);
  assert.doesNotMatch((await outputOnAll("systemctl list-units 'app-job-*'")).join(), /slow|broken|rare/);
  assert.deepEqual([await verify(), await outputOnAll(PRINT_APP_PID)], ["", pids]);
});

test("a new server runs no job until its peers list it", async () => {
  const added = await bootMember();
  await deploy(added, { tick });
  assert.notEqual((await waitForNextTick()).machine.name, added.name);
  await waitForOutput(added, "journalctl -u app-job-tick", /do not list this one as a member/);
});

test("an occurrence during a rolling release runs once", async () => {
  await until(
    "the end of the minute",
    () => Promise.resolve(new Date().getSeconds()),
    (second) => second >= 55,
    { seconds: 70 },
  );
  for (const machine of machines) await deploy(machine, { tick }, "releases/two");
  assert.match((await waitForNextTick()).line, /releases\/two/);
});

test("a server that reaches only one of three load balancers runs no job, and verify names the blocked ports", async () => {
  const isolated = machines[0]!;
  await isolated.output(
    `nft 'table ip partition { chain input { type filter hook input priority -20; iif eth0 ip saddr != ${BALANCER_ADDRESSES[0]!} drop; }; }'`,
  );
  assert.notEqual((await waitForNextTick()).machine.name, isolated.name);
  assert.match(await verify([isolated]), /^job election: no response from (\S+:8404, ){2}(\S+:920, ){2}so/);
  await isolated.output("nft delete table ip partition");
});

test("while port 920 is blocked, a job runs on no server, and the check of `pulumi up` names the port", async () => {
  const [first, second] = [machines[0]!, APP_GROUP[1].internal];
  const checkPorts = () => first.run(`/opt/ha-cluster/check-election-ports.sh ${second}`);
  assertDone(await checkPorts());
  await outputOnAll(
    "nft 'table ip blocked { chain input { type filter hook input priority -20; tcp dport 920 drop; }; }'",
  );
  const results = await outputOnAll(`HERE=/opt/ha-cluster; . $HERE/common.sh; . $HERE/job-election.sh
    mkdir -p /run/app-jobs/blocked; (win_job_election blocked 1 /run/app-jobs/blocked/claimed && echo won) 2>&1 || :`);
  const { code, stderr } = await checkPorts();
  await outputOnAll("nft delete table ip blocked");
  for (const result of results) assert.match(result, /Skipped .* does not answer on port 920/);
  assert.deepEqual([code, stderr.includes(`no response from ${second}:920.`)], [1, true]);
});

test("simultaneous elections have exactly one winner", async () => {
  for (let occurrence = 1; occurrence <= 10; occurrence++) {
    const results = await outputOnAll(`HERE=/opt/ha-cluster; . $HERE/common.sh; . $HERE/job-election.sh
      mkdir -p /run/app-jobs/race $STATE/jobs/race
      if win_job_election race ${occurrence} /run/app-jobs/race/claimed; then
        sleep 0.2; echo ${occurrence} >$STATE/jobs/race/started; echo won
      fi
      rm -f /run/app-jobs/race/claimed`);
    assert.deepEqual(results.sort(), ["", "", "won"]);
  }
});
