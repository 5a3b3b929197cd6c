import type { Fleet } from "../../clients/ssh/fleet";
import { interruption } from "../../clients/interruption";
import type { Stack } from "../../clients/pulumi/stack";
import { OtherCloud } from "../recover/decide";
import { toRecover } from "../recover/pendingRecovery";
import { checkBackups } from "./checks/backups";
import { checkCertificates } from "./checks/certificates";
import { checkAhead, checkDrift, checkLoss, checkProbes, checkRules, checkState } from "./checks/cloud";
import { checkDaemons } from "./checks/daemons";
import { checkFiles, checkFinished } from "./checks/files";
import { type Broken, checkMachine, checkUnreached } from "./checks/machines";
import { checkConnections, checkFirewall, checkListeners, checkNetwork } from "./checks/network";
import { certificateOf, checkAnswers } from "./checks/endpoints";
import { checkPorts, cutOff, isForgotten, saidOfPorts } from "./checks/ports";
import { checkDrained } from "./checks/drained";
import { checkBackends, checkDatabases, checkStores, checkWriters } from "./checks/services";
import { checkClock, checkDisk, checkScripts, checkUnits, checkUpdates, checkVersions } from "./checks/system";
import { checkVrrp, isMaster, type Look } from "./checks/vrrp";
import { copiesOf, doubt } from "./databaseCopies";
import { CHECKS, type Check, type Finding, LOST_DATABASES, SERVER, STATE } from "./finding";
import { openCloud } from "../../clients/openstack/session";
import { type Deployed, readDeployed, fleetOf } from "../../clients/pulumi/deployed";
import { readAhead, readDrift, type Step } from "../../clients/pulumi/previewSteps";
import { exported } from "../../clients/pulumi/resources";
import { lookAtAll, type Unreached } from "./gather/machine";
import { Neutron, type Port, type Rule } from "../../clients/openstack/neutron";
import { Nova, type Server } from "../../clients/openstack/nova";
import { type Answer, ask, askFrom, hasNoWay } from "./gather/endpoints";

/** Everything observed about the cluster. A query that failed is represented by its error. */
export interface Seen {
  looks: Look[];
  unreached: Unreached[];
  answers: Answer[];
  drift: Step[] | Error;
  /** `rules`, `servers` and `ports` are undefined if the stack has no OpenStack provider. */
  rules?: Rule[] | Error;
  servers?: Server[] | Error;
  ports?: Port[] | Error;
  /** Cloud resources that the state lacks or records under another ID. `ha-cluster recover run` adopts them. */
  unknown?: string[] | Error;
  ahead: Step[] | Error;
}

export interface Verdict {
  deployed: Deployed;
  seen: Seen;
  findings: Finding[];
}

/** Inspects the cluster and compares it with the deployed state. */
export async function verify(stack: Stack): Promise<Verdict> {
  const deployed = await readDeployed(stack);
  if (deployed.machines.length === 0) {
    throw new Error(`Stack ${stack.options.name} has no machines yet. Run pulumi up to create the cluster`);
  }
  const fleet = fleetOf(deployed);
  try {
    const seen = await gather(stack, fleet, deployed);
    // After a signal, aborted queries would be reported as unreachable servers.
    interruption.throwIfAborted();
    return { deployed, seen, findings: judge(deployed, seen, new Date()) };
  } finally {
    await fleet.close();
  }
}

async function gather(stack: Stack, fleet: Fleet, deployed: Deployed): Promise<Seen> {
  const { machines, urls = [], cloud } = deployed;
  const provisioned = machines.filter(({ commands }) => Object.keys(commands).length > 0);
  // Probe the URLs first. Two Pulumi previews and an SSH login per server can load this machine enough to cause false
  // timeouts.
  const direct = await Promise.all(urls.map((url) => ask(url, serverName(url, deployed))));
  const inspection = lookAtAll(fleet, provisioned);
  const [first, answers, drift, cloudFacts, pendingSteps] = await Promise.all([
    inspection,
    Promise.all(
      direct.map(async (answer) => {
        const { url } = answer;
        const backup = hasNoWay(answer) ? backupOf((await inspection).looks) : undefined;
        return backup === undefined ? answer : askFrom(fleet, backup, url, serverName(url, deployed));
      }),
    ),
    settled(readDrift(stack)),
    cloud.used ? askCloud(stack, deployed) : {},
    settled(readAhead(stack)),
  ]);
  // The load of the Pulumi previews can make SSH time out. Retry now that they have finished, before reporting a server
  // as unreachable.
  const hadSshTimeout = first.unreached.some(({ reason }) => reason.includes("timed out during banner exchange"));
  const seen = hadSshTimeout ? await lookAtAll(fleet, provisioned) : first;
  return { ...seen, answers, drift, ...cloudFacts, ahead: pendingSteps };
}

/** Returns the name of a load balancer that is not the VRRP master. */
function backupOf(looks: readonly Look[]): string | undefined {
  return looks.find((look) => look.machine.role === "load-balancer" && !isMaster(look))?.machine.name;
}

async function askCloud(
  stack: Stack,
  deployed: Deployed,
): Promise<Pick<Seen, "rules" | "servers" | "ports" | "unknown">> {
  const session = await settled(openCloud(stack, deployed));
  if (session instanceof Error) return { rules: session, servers: session, ports: session, unknown: session };
  const { machines, cloud } = deployed;
  const neutron = new Neutron(session);
  const [rules, servers, ports, unknown] = await Promise.all([
    settled(neutron.rules(cloud.groups.keys())),
    settled(new Nova(session).servers()),
    settled(
      neutron.ports(
        machines.flatMap((machine) => machine.ports.flatMap(({ id }) => (id === "" ? [] : id))),
        machines.flatMap(({ server }) => server?.id ?? []),
        machines.flatMap((machine) => machine.ports.flatMap(({ addresses }) => addresses)),
      ),
    ),
    settled(exported(stack).then((text) => toRecover(session, text))),
  ]);
  return { rules, servers, ports, unknown };
}

function settled<T>(promise: Promise<T>): Promise<T | Error> {
  return promise.catch((error: unknown) => (error instanceof Error ? error : new Error(String(error))));
}

/** Returns a DNS name from the URL's certificate. Sent as SNI, it makes HAProxy serve that certificate. */
function serverName(url: string, { machines }: Deployed): string | undefined {
  const names = certificateOf(url, machines)?.subjectAltName ?? "";
  return /DNS:([^,\s*]+)/.exec(names)?.[1];
}

/** Runs all checks on the observations. Findings are sorted by check, then by location. Has no side effects. */
export function judge(deployed: Deployed, seen: Seen, now: Date): Finding[] {
  const { machines } = deployed;
  const broken = brokenMachines(deployed, seen);
  const fullyBroken = new Set([...broken].filter(([, each]) => each.whole).map(([name]) => name));
  const ports = listed(seen.ports);
  const disconnected = new Set(ports ? cutOff(machines, ports) : []);
  const looks = seen.looks.filter(({ machine }) => !fullyBroken.has(machine.name) && !disconnected.has(machine.name));
  const unreachable = seen.unreached.filter(({ name }) => !fullyBroken.has(name) && !disconnected.has(name));
  // Servers that were never configured are only checked for the files that they did receive.
  const configured = looks.filter(({ machine }) => machine.commands.config !== undefined);
  const balancers = configured.filter(({ machine }) => machine.role === "load-balancer");
  const allBalancersInspected = !machines.some(
    ({ name, role }) =>
      role === "load-balancer" && (disconnected.has(name) || unreachable.some((each) => each.name === name)),
  );
  const copies = copiesOf(deployed, looks);
  const reportedUrns = new Set([
    ...(ports ? saidOfPorts(machines, ports) : []),
    ...machines.flatMap(({ name, server }) => (broken.get(name)?.finding.what === SERVER ? (server?.urn ?? []) : [])),
  ]);
  const loss = seen.unknown instanceof OtherCloud ? [checkLoss(seen.unknown.reason)] : [];
  const findings = [
    ...loss,
    ...[...broken.values()].map(({ finding }) => finding),
    ...unreachable.map(checkUnreached),
    ...machines.filter(({ name }) => !fullyBroken.has(name)).flatMap(checkFinished),
    ...looks.flatMap(({ machine, facts }) => checkFiles(machine, facts)),
    ...configured.flatMap(({ machine, facts }) => [
      ...checkDaemons(machine, facts),
      ...checkStores(machine, facts),
      ...checkFirewall(machine, facts),
      ...checkNetwork(machine, facts),
      ...checkConnections(machine, facts),
      ...checkClock(machine, facts),
      ...checkDisk(machine, facts),
      ...checkUnits(machine, facts),
      ...checkUpdates(machine, facts),
    ]),
    ...balancers.flatMap(({ machine, facts }) => [
      ...checkListeners(machine, facts),
      ...checkBackends(machine, facts, new Set([...fullyBroken, ...disconnected])),
    ]),
    ...checkWriters(balancers),
    ...checkDrained(balancers, machines),
    ...checkVrrp(configured, allBalancersInspected),
    ...checkDatabases(configured, absentDatabases(deployed, seen)),
    ...checkBackups(configured),
    ...checkVersions(configured),
    ...checkScripts(looks, deployed.scripts),
    ...checkCertificates(machines, now),
    ...checkAnswers(seen.answers, machines),
    ...(deployed.urls === undefined ? [unknownUrls()] : []),
    ...orUnseen("cloud", "cloud", "resources", seen.drift, (steps) => checkDrift(steps, reportedUrns)),
    ...unseenOfCloud(seen),
    ...checkRules(listed(seen.rules) ?? [], deployed.cloud),
    ...checkProbes(listed(seen.servers) ?? [], new Set(machines.map(({ name }) => name))),
    ...(ports ? checkPorts(machines, ports) : []),
    ...checkState(listed(seen.unknown) ?? []),
    ...orUnseen("stack", "stack", "stack file and program", seen.ahead, (steps) =>
      checkAhead(ports ? steps.filter((step) => !isForgotten(step, machines, ports)) : steps),
    ),
  ];
  const rank = (check: Check): number => CHECKS.indexOf(check);
  // A mismatch between the cloud and the state comes first, because it causes all other findings.
  const isLoss = (each: Finding): number => Number(loss.includes(each));
  return stateFirst(leaveData(findings, deployed, doubt(copies))).sort(
    (a, b) =>
      isLoss(b) - isLoss(a) || rank(a.check) - rank(b.check) || order(a.where, b.where) || order(a.what, b.what),
  );
}

function order(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function listed<T>(seen: T[] | Error | undefined): T[] | undefined {
  return seen instanceof Error ? undefined : seen;
}

function brokenMachines({ machines }: Deployed, seen: Seen): Map<string, Broken> {
  return new Map(
    machines.flatMap((machine) => {
      const server = listed(seen.servers)?.find(({ id }) => id === machine.server?.id);
      const facts = seen.looks.find((look) => look.machine.name === machine.name)?.facts;
      const broken = checkMachine(
        machine,
        server,
        facts,
        seen.unreached.find(({ name }) => name === machine.name)?.reason,
      );
      return broken ? [[machine.name, broken] as const] : [];
    }),
  );
}

/** Counts the databases whose absence from the cluster is explained by a finding of their own. */
function absentDatabases(deployed: Deployed, { looks, unreached: unreachable }: Seen): number {
  const synced = copiesOf(deployed, looks).filter((copy) => copy.synced);
  const notInspected = unreachable.filter(({ jump }) => jump !== undefined).map(({ name }) => name);
  return deployed.machines.filter(
    ({ name, role }) =>
      role === "database" && !synced.some((copy) => copy.name === name) && !notInspected.includes(name),
  ).length;
}

/** If the Pulumi state is wrong, the other findings are unreliable, so every hint says to fix the state first. */
function stateFirst(findings: Finding[]): Finding[] {
  const state = findings.find(({ what }) => what === STATE);
  if (!state) return findings;
  return findings.map((each) => (each === state ? each : { ...each, mend: `first ${state.mend}; then ${each.mend}` }));
}

/** Disables automatic repair of databases while a redeployment could decide which copy of the data survives. */
function leaveData(findings: Finding[], { machines }: Deployed, dataRisk: string | undefined): Finding[] {
  if (dataRisk === undefined) return findings;
  const databases = new Set(machines.filter(({ role }) => role === "database").map(({ name }) => name));
  return findings.map((finding) => {
    const { repair, ...rest } = finding;
    if (!databases.has(finding.where) || repair === undefined) return finding;
    return { ...rest, mend: `${dataRisk}. ${LOST_DATABASES}` };
  });
}

function unknownUrls(): Finding {
  return {
    ...{ check: "outside", where: "stack", what: "URLs", severity: "unknown", expected: "listed in the stack outputs" },
    ...{ found: "missing, because the first pulumi up was killed before it saved them", mend: "pulumi up" },
  };
}

/** Reports failed cloud queries, with one finding per distinct error. */
function unseenOfCloud({ rules, servers, ports, unknown }: Seen): Finding[] {
  const queries = Object.entries({ "rules made by hand": rules, servers, ports, state: unknown });
  const errors = queries.flatMap(([what, seen]) =>
    seen instanceof Error && !(seen instanceof OtherCloud) ? [{ what, message: seen.message }] : [],
  );
  return [...new Set(errors.map(({ message }) => message))].flatMap((message) => {
    const what = errors.filter((each) => each.message === message).map((each) => each.what);
    return orUnseen("cloud", "cloud", what.join(", "), new Error(message), () => []);
  });
}

function orUnseen<T>(
  check: Check,
  where: string,
  what: string,
  seen: T | Error,
  evaluate: (seen: T) => Finding[],
): Finding[] {
  if (!(seen instanceof Error)) return evaluate(seen);
  const expected = "the check can run";
  return [
    {
      check,
      where,
      what,
      severity: "unknown",
      expected,
      found: seen.message,
      mend: "fix this error, then run ha-cluster verify again",
    },
  ];
}
