import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { compareStrings } from "../../core/base/collections.ts";
import { checkAcmeCertificates } from "./checks/acme.ts";
import { interruptSignal } from "../../clients/process/interruption.ts";
import { exportStackState, type Stack } from "../../clients/pulumi/stack.ts";
import { WrongCloudError } from "../recover/decide.ts";
import { listPendingRecoverySteps } from "../recover/advice.ts";
import { type CloudInventory, readInventory } from "../recover/inventory.ts";
import { checkBackups } from "./checks/backups.ts";
import { checkJobConnections, checkLastJobRuns, checkSingletonWorkers, checkWorkers } from "./checks/jobsAndWorkers.ts";
import { checkPages, checkUrlResponses, checkVipPorts, findCertificateForUrl } from "./checks/endpoints.ts";
import { checkAntiAffinity, checkBootVolumeZones } from "./checks/placement.ts";
import { checkPrimaryKeys, checkSchemas } from "./checks/tables.ts";
import { checkTestRestores } from "./checks/testRestores.ts";
import { checkCertificates } from "./checks/certificates.ts";
import {
  checkPendingChanges,
  checkCloudDrift,
  createCloudMismatchFinding,
  checkLeftoverCapacityTestServers,
  checkUnmanagedSecurityGroupRules,
  checkOutdatedPulumiState,
} from "./checks/cloud.ts";
import { checkDaemons } from "./checks/daemons.ts";
import { checkDeployedFiles, checkUnfinishedDeploymentSteps } from "./checks/files.ts";
import { type BrokenServer, detectWholeServerFault, createUnreachableFinding } from "./checks/machines.ts";
import { checkConntrackUsage, checkFirewall, checkHaproxyListeners, checkNetwork } from "./checks/network.ts";
import {
  checkNeutronPorts,
  listDisconnectedServers,
  isStepCreatingMissingPort,
  listUrnsWithPortFindings,
} from "./checks/ports.ts";
import { checkMaintenance, listServicesInMaintenance } from "./checks/maintenance.ts";
import { checkDrainedServers } from "./checks/drained.ts";
import {
  checkBackends,
  checkDatabases,
  checkRequiredRestarts,
  checkStoreAndWitnessHealth,
  checkBalancersAgreeOnWriter,
} from "./checks/services.ts";
import {
  checkClock,
  checkDisk,
  checkOutdatedServerScripts,
  checkFailedSystemdUnits,
  checkPendingPackageUpdates,
  checkPackageVersionsMatch,
} from "./checks/system.ts";
import { checkNfsMount, checkStorage } from "./checks/storage.ts";
import { describeStorageRepairRisk, type StorageCluster, summarizeStorageCluster } from "./storageCluster.ts";
import { checkVrrp, isMaster, type InspectedServer } from "./checks/vrrp.ts";
import { listDatabaseReplicaStates, describeDataLossRisk } from "./databaseCopies.ts";
import {
  VERIFY_CHECKS,
  type VerifyCheck,
  type Finding,
  DATABASE_OUTAGE_HINT,
  SERVER_FINDING_SUBJECT,
  PULUMI_STATE_FINDING_SUBJECT,
} from "./finding.ts";
import { type CloudSession, openCloudSessionForStack } from "../../clients/openstack/session.ts";
import {
  type DeployedCluster,
  parseDeployedCluster,
  openSshToDeployedServers,
  parseStateResources,
} from "../../clients/pulumi/deployed.ts";
import { readPendingChanges, type PreviewStep } from "../../clients/pulumi/previewSteps.ts";
import { inspectServers, type UnreachableServer } from "./gather/machine.ts";
import { Neutron, type NeutronPort, type NeutronSecurityGroupRule } from "../../clients/openstack/neutron.ts";
import { Nova, type NovaServer, type NovaServerGroup } from "../../clients/openstack/nova.ts";
import { Cinder, type CinderVolume } from "../../clients/openstack/cinder.ts";
import { BOOT_VOLUME_METADATA_KEYS } from "../../core/plan/serverMetadata.ts";
import { type UrlProbeResult, probeUrl, probeUrlFromBalancer, lacksLocalRoute } from "./gather/endpoints.ts";
import { readCloudDrift } from "./gather/readCloudDrift.ts";
import { probeVipPorts, type VipPortProbe } from "./gather/vipPorts.ts";
import { requireSupportedScripts } from "../shared/deployedStack.ts";

/** Everything observed about the cluster. A query that failed is represented by its error. */
export interface ClusterObservations {
  inspections: InspectedServer[];
  unreachable: UnreachableServer[];
  urlProbes: UrlProbeResult[];
  vipPorts?: VipPortProbe[];
  drift: PreviewStep[] | Error;
  /** The cluster's security group rules. Undefined, like `servers` and `ports`, if the stack does not use OpenStack. */
  rules?: NeutronSecurityGroupRule[] | Error;
  servers?: NovaServer[] | Error;
  ports?: NeutronPort[] | Error;
  serverGroups?: NovaServerGroup[] | Error;
  /** Listed only if a server boots from a volume. */
  volumes?: CinderVolume[] | Error;
  /** Cloud resources that the Pulumi state lacks or has under another ID. `ha-cluster recover run` imports them. */
  unknown?: string[] | Error;
  pendingSteps: PreviewStep[] | Error;
}

export interface VerifyResult {
  deployed: DeployedCluster;
  observations: ClusterObservations;
  findings: Finding[];
}

/** Inspects the cluster and compares it with the deployed state. */
export async function runVerification(stack: Stack): Promise<VerifyResult> {
  // The preview takes longest, so it starts first.
  const preview = resolveToValueOrError(readPendingChanges(stack));
  const exported = await exportStackState(stack, "--show-secrets");
  const deployed = parseDeployedCluster(parseStateResources(exported));
  if (deployed.machines.length === 0) {
    throw new Error(`Stack ${stack.options.name} has no machines yet. Run pulumi up to create the cluster`);
  }
  requireSupportedScripts(deployed);
  await using fleet = openSshToDeployedServers(deployed);
  const observations = await observeCluster(stack, fleet, deployed, exported, preview);
  // Stop after an interrupt such as Ctrl-C, or the aborted queries would be reported as unreachable servers.
  interruptSignal.throwIfAborted();
  return { deployed, observations, findings: evaluateObservations(deployed, observations, new Date()) };
}

async function observeCluster(
  stack: Stack,
  fleet: SshClient,
  deployed: DeployedCluster,
  exported: string,
  preview: Promise<PreviewStep[] | Error>,
): Promise<ClusterObservations> {
  const { machines, urls = [], cloud } = deployed;
  const provisioned = machines.filter(({ commands }) => Object.keys(commands).length > 0);
  // Probe the URLs first. A second Pulumi run and an SSH login per server can load this machine enough to cause false
  // timeouts.
  const direct = await Promise.all(urls.map((url) => probeUrl(url, findSniName(url, deployed))));
  const vipPorts = await probeVipPorts(fleet, machines);
  const inspection = inspectServers(fleet, provisioned);
  const session = cloud.used ? openCloudSessionForStack(stack, deployed) : undefined;
  const inventory = session?.then(readInventory);
  const cloudQueries = session && queryCloudResources(session, inventory!, deployed, exported);
  const resources = parseStateResources(exported);
  const [first, urlProbes, drift, cloudFacts, pendingSteps] = await Promise.all([
    inspection,
    Promise.all(
      direct.map(async (answer) => {
        const { url } = answer;
        const backup = lacksLocalRoute(answer) ? findStandbyLoadBalancer((await inspection).inspections) : undefined;
        return backup === undefined ? answer : probeUrlFromBalancer(fleet, backup, url, findSniName(url, deployed));
      }),
    ),
    resolveToValueOrError(
      Promise.resolve(inventory?.catch(() => undefined)).then((listed) => readCloudDrift(stack, resources, listed)),
    ),
    cloudQueries,
    preview,
  ]);
  // The load of the Pulumi previews can make SSH time out. Retry now that they have finished, before reporting a server
  // as unreachable.
  const hadSshTimeout = first.unreachable.some(({ reason }) => reason.includes("timed out during banner exchange"));
  const observations = hadSshTimeout ? await inspectServers(fleet, provisioned) : first;
  return { ...observations, urlProbes, vipPorts, drift, ...cloudFacts, pendingSteps };
}

/** Returns the name of a load balancer that is not the VRRP master. */
function findStandbyLoadBalancer(inspectedServers: readonly InspectedServer[]): string | undefined {
  return inspectedServers.find((inspected) => inspected.machine.role === "load-balancer" && !isMaster(inspected))
    ?.machine.name;
}

async function queryCloudResources(
  login: Promise<CloudSession>,
  inventory: Promise<CloudInventory>,
  deployed: DeployedCluster,
  exported: string,
): Promise<Pick<ClusterObservations, "rules" | "servers" | "ports" | "serverGroups" | "volumes" | "unknown">> {
  const session = await resolveToValueOrError(login);
  if (session instanceof Error) return { rules: session, servers: session, ports: session, unknown: session };
  const { machines, cloud } = deployed;
  const neutron = new Neutron(session);
  const nova = new Nova(session);
  const [rules, servers, ports, serverGroups, unknown] = await Promise.all([
    resolveToValueOrError(neutron.listSecurityGroupRules(cloud.groups.keys())),
    resolveToValueOrError(nova.servers()),
    resolveToValueOrError(
      neutron.listPorts(
        machines.flatMap((machine) => machine.ports.flatMap(({ id }) => (id === "" ? [] : id))),
        machines.flatMap(({ server }) => server?.id ?? []),
        machines.flatMap((machine) => machine.ports.flatMap(({ addresses }) => addresses)),
      ),
    ),
    resolveToValueOrError(nova.findServerGroups([...new Set(machines.flatMap((each) => each.serverGroup ?? []))])),
    resolveToValueOrError(inventory.then((listed) => listPendingRecoverySteps(listed, exported))),
  ]);
  const hasBootVolumes = getListUnlessError(servers)?.some(
    ({ metadata = {} }) => BOOT_VOLUME_METADATA_KEYS.settings in metadata,
  );
  const cinder = hasBootVolumes ? Cinder.find(session) : undefined;
  const volumes = cinder && (await resolveToValueOrError(cinder.listVolumes()));
  return { rules, servers, ports, serverGroups, volumes, unknown };
}

function resolveToValueOrError<T>(promise: Promise<T>): Promise<T | Error> {
  return promise.catch((error: unknown) => (error instanceof Error ? error : new Error(String(error))));
}

/** Returns a DNS name from the URL's certificate. Sent as SNI, it makes HAProxy serve that certificate. */
function findSniName(url: string, deployed: DeployedCluster): string | undefined {
  const names = findCertificateForUrl(url, deployed)?.subjectAltName ?? "";
  return /DNS:([^,\s*]+)/.exec(names)?.[1];
}

/** Runs all checks on the observations. Findings are sorted by check, then by location. Has no side effects. */
export function evaluateObservations(
  deployed: DeployedCluster,
  observations: ClusterObservations,
  now: Date,
): Finding[] {
  const { machines } = deployed;
  const broken = findBrokenMachines(deployed, observations);
  const fullyBroken = new Set([...broken].filter(([, each]) => each.explainsAllFindings).map(([name]) => name));
  const ports = getListUnlessError(observations.ports);
  const servers = getListUnlessError(observations.servers) ?? [];
  const disconnected = new Set(ports ? listDisconnectedServers(machines, ports) : []);
  const inspectedServers = observations.inspections.filter(
    ({ machine }) => !fullyBroken.has(machine.name) && !disconnected.has(machine.name),
  );
  const unreachable = observations.unreachable.filter(({ name }) => !fullyBroken.has(name) && !disconnected.has(name));
  // If a server's configuration was never deployed, check only its deployed files, not its daemons or network.
  const configured = inspectedServers.filter(({ machine }) => machine.commands.config !== undefined);
  const balancers = configured.filter(({ machine }) => machine.role === "load-balancer");
  const allBalancersInspected = !machines.some(
    ({ name, role }) =>
      role === "load-balancer" && (disconnected.has(name) || unreachable.some((each) => each.name === name)),
  );
  const copies = listDatabaseReplicaStates(deployed, inspectedServers);
  const storage = summarizeStorageCluster(machines, configured);
  const maintenance = listServicesInMaintenance(machines, balancers);
  // Other checks report the other causes of a 503: a backend without servers, and an application that fails.
  const urlProbes = observations.urlProbes.filter(({ status }) => status !== 503 || maintenance.length === 0);
  const reportedUrns = new Set([
    ...(ports ? listUrnsWithPortFindings(machines, ports) : []),
    ...machines.flatMap(({ name, server }) =>
      broken.get(name)?.finding.what === SERVER_FINDING_SUBJECT ? (server?.urn ?? []) : [],
    ),
  ]);
  const loss =
    observations.unknown instanceof WrongCloudError ? [createCloudMismatchFinding(observations.unknown.reason)] : [];
  const findings = [
    ...loss,
    ...[...broken.values()].map(({ finding }) => finding),
    ...unreachable.map((each) => createUnreachableFinding(each, deployed.cloud.used)),
    ...machines.filter(({ name }) => !fullyBroken.has(name)).flatMap(checkUnfinishedDeploymentSteps),
    ...inspectedServers.flatMap(({ machine, facts }) => checkDeployedFiles(machine, facts)),
    ...configured.flatMap(({ machine, facts }) => [
      ...checkDaemons(machine, facts),
      ...checkStoreAndWitnessHealth(machine, facts),
      ...checkRequiredRestarts(machine, facts),
      ...checkNfsMount(machine, facts),
      ...checkFirewall(machine, facts),
      ...checkNetwork(machine, facts),
      ...checkConntrackUsage(machine, facts),
      ...checkClock(machine, facts),
      ...checkDisk(machine, facts),
      ...checkFailedSystemdUnits(machine, facts),
      ...checkPendingPackageUpdates(machine, facts),
    ]),
    ...balancers.flatMap(({ machine, facts }) => [
      ...checkHaproxyListeners(machine, facts),
      ...checkBackends(machine, facts, new Set([...fullyBroken, ...disconnected])),
    ]),
    ...checkBalancersAgreeOnWriter(balancers),
    ...checkDrainedServers(balancers, machines),
    ...checkVrrp(configured, allBalancersInspected),
    ...checkDatabases(configured, countAbsentDatabases(deployed, observations)),
    ...checkStorage(storage),
    ...configured.flatMap(checkPages),
    ...configured.flatMap(checkWorkers),
    ...(configured.length === machines.length ? checkSingletonWorkers(configured) : []),
    ...checkLastJobRuns(configured),
    ...(configured.length === machines.length ? configured.flatMap(checkJobConnections) : []),
    ...checkPrimaryKeys(configured),
    ...checkSchemas(configured),
    ...checkBackups(configured),
    ...checkTestRestores(configured),
    ...checkPackageVersionsMatch(configured),
    ...checkOutdatedServerScripts(inspectedServers, deployed.scripts),
    ...checkCertificates(machines, now),
    ...checkAcmeCertificates(balancers, now),
    ...checkMaintenance(maintenance),
    ...checkUrlResponses(urlProbes, deployed),
    ...checkVipPorts(observations.vipPorts ?? []),
    ...(deployed.urls === undefined ? [createMissingUrlsFinding()] : []),
    ...checkOrReportError("cloud", "cloud", "resources", observations.drift, (steps) =>
      checkCloudDrift(steps, reportedUrns),
    ),
    ...reportFailedCloudQueries(observations),
    ...checkUnmanagedSecurityGroupRules(getListUnlessError(observations.rules) ?? [], deployed.cloud),
    ...checkLeftoverCapacityTestServers(servers, new Set(machines.map(({ name }) => name))),
    ...checkAntiAffinity(machines, servers, getListUnlessError(observations.serverGroups) ?? []),
    ...checkBootVolumeZones(machines, servers, getListUnlessError(observations.volumes) ?? []),
    ...(ports ? checkNeutronPorts(machines, ports) : []),
    ...checkOutdatedPulumiState(getListUnlessError(observations.unknown) ?? []),
    ...checkOrReportError("stack", "stack", "stack file and program", observations.pendingSteps, (steps) =>
      checkPendingChanges(ports ? steps.filter((step) => !isStepCreatingMissingPort(step, machines, ports)) : steps),
    ),
  ].map((finding) => withholdStorageRepair(finding, storage));
  const rank = (check: VerifyCheck): number => VERIFY_CHECKS.indexOf(check);
  // A mismatch between the cloud and the state comes first, because it causes all other findings.
  const isLoss = (each: Finding): number => Number(loss.includes(each));
  return prependStateRecoveryHint(withholdDatabaseRepairs(findings, deployed, describeDataLossRisk(copies))).sort(
    (a, b) =>
      isLoss(b) - isLoss(a) ||
      rank(a.check) - rank(b.check) ||
      compareStrings(a.where, b.where) ||
      compareStrings(a.what, b.what),
  );
}

function getListUnlessError<T>(observations: T[] | Error | undefined): T[] | undefined {
  return observations instanceof Error ? undefined : observations;
}

function findBrokenMachines(
  { machines }: DeployedCluster,
  observations: ClusterObservations,
): Map<string, BrokenServer> {
  return new Map(
    machines.flatMap((machine) => {
      const server = getListUnlessError(observations.servers)?.find(({ id }) => id === machine.server?.id);
      const facts = observations.inspections.find((inspected) => inspected.machine.name === machine.name)?.facts;
      const broken = detectWholeServerFault(
        machine,
        server,
        facts,
        observations.unreachable.find(({ name }) => name === machine.name)?.reason,
      );
      return broken ? [[machine.name, broken] as const] : [];
    }),
  );
}

/** Counts the database nodes that are already reported as unsynced or down, which explains a smaller cluster size. */
function countAbsentDatabases(deployed: DeployedCluster, { inspections, unreachable }: ClusterObservations): number {
  const synced = listDatabaseReplicaStates(deployed, inspections).filter((copy) => copy.synced);
  const notInspected = unreachable.filter(({ jump }) => jump !== undefined).map(({ name }) => name);
  return deployed.machines.filter(
    ({ name, role }) =>
      role === "database" && !synced.some((copy) => copy.name === name) && !notInspected.includes(name),
  ).length;
}

/** If the Pulumi state is wrong, the other findings are unreliable, so every hint says to fix the state first. */
function prependStateRecoveryHint(findings: Finding[]): Finding[] {
  const state = findings.find(({ what }) => what === PULUMI_STATE_FINDING_SUBJECT);
  if (!state) return findings;
  return findings.map((each) => (each === state ? each : { ...each, hint: `first ${state.hint}; then ${each.hint}` }));
}

/** Disables automatic repair of databases while a redeployment could decide which copy of the data survives. */
function withholdDatabaseRepairs(
  findings: Finding[],
  { machines }: DeployedCluster,
  dataRisk: string | undefined,
): Finding[] {
  if (dataRisk === undefined) return findings;
  const databases = new Set(machines.filter(({ role }) => role === "database").map(({ name }) => name));
  return findings.map((finding) => {
    const { repair, ...rest } = finding;
    if (!databases.has(finding.where) || repair === undefined) return finding;
    return { ...rest, hint: `${dataRisk}. ${DATABASE_OUTAGE_HINT}` };
  });
}

/** Disables automatic repair of a storage server during a split brain or maintenance. */
function withholdStorageRepair(finding: Finding, storage: StorageCluster): Finding {
  const { repair, ...rest } = finding;
  const risk = describeStorageRepairRisk(storage);
  if (!repair || risk === undefined || !storage.nodes.some(({ name }) => name === finding.where)) return finding;
  return { ...rest, hint: `${risk}. Resolve that first, then: ${finding.hint}` };
}

function createMissingUrlsFinding(): Finding {
  return {
    ...{ check: "outside", where: "stack", what: "URLs", severity: "unknown", expected: "listed in the stack outputs" },
    ...{ found: "missing, because the first pulumi up was killed before it saved them", hint: "pulumi up" },
  };
}

/** Reports failed cloud queries, with one finding per distinct error. */
function reportFailedCloudQueries({
  rules,
  servers,
  ports,
  serverGroups,
  volumes,
  unknown,
}: ClusterObservations): Finding[] {
  const queries = Object.entries({
    "rules made by hand": rules,
    servers,
    ports,
    "server groups": serverGroups,
    volumes,
    state: unknown,
  });
  const errors = queries.flatMap(([what, observations]) =>
    observations instanceof Error && !(observations instanceof WrongCloudError)
      ? [{ what, message: observations.message }]
      : [],
  );
  return [...new Set(errors.map(({ message }) => message))].flatMap((message) => {
    const what = errors.filter((each) => each.message === message).map((each) => each.what);
    return checkOrReportError("cloud", "cloud", what.join(", "), new Error(message), () => []);
  });
}

function checkOrReportError<T>(
  check: VerifyCheck,
  where: string,
  what: string,
  observations: T | Error,
  evaluate: (observations: T) => Finding[],
): Finding[] {
  if (!(observations instanceof Error)) return evaluate(observations);
  const expected = "the check can run";
  return [
    {
      check,
      where,
      what,
      severity: "unknown",
      expected,
      found: observations.message,
      hint: "fix this error, then run ha-cluster verify again",
    },
  ];
}
