import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { readProjectFile, readStackFile } from "../../core/config/readStackFile.ts";
import { getStackFilePath } from "../../core/config/stackFiles.ts";
import { formatProblems } from "../../core/config/problems.ts";
import type { DeployedLayout } from "../../core/config/slots.ts";
import { deployedLayout } from "../../core/diff/deployedLayout.ts";
import { renderDrillReport } from "./report/page.ts";
import { buildMetricRows } from "./report/rows.ts";
import { renderTimeline } from "./report/timeline.ts";
import { faultByName, faults } from "./faults/index.ts";
import { type PowerControl, createOpenStackPowerControl } from "./faults/cloud.ts";
import { Fleet } from "../../clients/ssh/fleet.ts";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { setInterruptHandlers, interruptSignal, awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { conductDrill, prepareFaultContext, faultDurationSeconds } from "./runTrial.ts";
import { computeDrillMetrics } from "./figures.ts";
import { checkFailoverGuarantees } from "./guarantees.ts";
import { listDrillTargets, listDrillVips } from "./targets.ts";
import { resolveCloudAccess } from "../../clients/openstack/session.ts";
import { findDataServiceUnderTest, mayLoseWrites } from "./writes.ts";
import { findProjectFolder, IS_INSTALLED_PACKAGE, PACKAGE_ROOT } from "../../clients/project.ts";
import { readDeployedCluster } from "../../clients/pulumi/deployed.ts";
import { readProgramArgs } from "../../clients/pulumi/stackConfig.ts";
import { Stack } from "../../clients/pulumi/stack.ts";
import type { TrafficOptions } from "./traffic/traffic.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { addStackOptions, createMinimumNumberParser, type StackSelection, yesOption } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";
import { requireSupportedScripts } from "../shared/deployedStack.ts";

interface DrillOptions extends StackSelection {
  fault: string;
  of?: string;
  from?: string;
  out: string;
  hold: number;
  rate: number;
  yes?: boolean;
  list?: boolean;
}

export const subcommand: Subcommand<DrillOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Inject a fault, measure its effect on clients, undo it, and write a timeline (SVG) and a report (HTML). The default fault is a planned handover of the VIPs.",
      )
      .option("--fault <name>", "the fault to inject", "planned")
      .option("--list", "list the available faults")
      .option("--of <tier>", "for writer-* faults: `storage`, or the store whose writer fails (default: the database)")
      .option(
        "--from <command>",
        'a command prefix that runs the test client elsewhere, such as "ip netns exec outside"',
      )
      .option("--out <folder>", "where to write the timeline and the report", ".")
      .option(
        "--hold <seconds>",
        "how long the fault lasts; extended to outlast the failover",
        createMinimumNumberParser(1),
        10,
      )
      .option("--rate <number>", "new connections per second to each address", createMinimumNumberParser(1), 50)
      .addOption(yesOption()),
  exitCodes: {
    0: "the cluster met every guarantee",
    1: "a guarantee was not met, or the cluster was unhealthy before the drill",
    2: "invalid usage",
  },
  errorExitCode: 1,
  run: runDrillSubcommand,
};

async function runDrillSubcommand(options: DrillOptions): Promise<number> {
  if (options.list)
    return printAndReturnExitCode(
      faults.map(({ name, description }) => `${name.padEnd(20)}${description}`).join("\n"),
      0,
    );
  if (!faults.some(({ name }) => name === options.fault))
    throw new UsageError(`unknown fault "${options.fault}". List the faults with: ha-cluster drill --list`);
  if (options.of !== undefined && faultByName(options.fault).kind !== "writer")
    throw new UsageError(`--of applies only to writer faults, such as --fault writer-killed, not to ${options.fault}`);

  const stackName = options.stack ?? (await Stack.openExisting({})).options.name;
  const project = readProjectFile(findProjectFolder());
  const file = options.configFile ?? join(findProjectFolder(), getStackFilePath(stackName, project));
  const { raw, cloud, region, problems } = readStackFile(file, project);
  if (problems.length > 0) throw new Error(formatProblems(problems, file));
  const site = await selectDrillSite(cloud);
  const stack = await site.openStack(stackName);
  const deployed = await stack.deployed();
  requireSupportedScripts(deployed);
  const { config = raw, provider = { cloud, region } } = (await readProgramArgs(stack, raw, deployed)) ?? {};
  const plan = planDrilledCluster(config, stackName, deployedLayout(deployed));
  if (faultByName(options.fault).needs === "cloud" && plan.source === "dedicated")
    throw new UsageError(
      `the fault ${options.fault} needs a cloud, but stack ${stackName} has dedicated hosts. Use your hypervisor, or choose another fault from: ha-cluster drill --list`,
    );
  const folder = createPrivateFolder("drill");
  await using fleet = await Fleet.open(stack);
  return await withOperationLock(stack, await readDeployedCluster(stack), ["drill", options.fault], () =>
    runDrill({ stackName, plan, site, provider, fleet, certificateFolder: folder }, options),
  );
}

interface DrillContext {
  stackName: string;
  plan: Plan;
  site: DrillSite;
  /** The settings of the OpenStack provider. */
  provider: Record<string, unknown>;
  fleet: Fleet;
  /** A temporary folder for the certificates that the test client trusts. */
  certificateFolder: string;
}

async function runDrill(context: DrillContext, options: DrillOptions): Promise<number> {
  const { stackName, plan, site, provider, fleet, certificateFolder: folder } = context;
  const { hold, rate } = options;
  const fault = faultByName(options.fault);
  const vips = listDrillVips(plan);
  const tier = fault.kind === "writer" ? findDataServiceUnderTest(plan, options.of ?? "database") : undefined;
  const clusterState = await awaitUnlessInterrupted(prepareFaultContext({ fleet, vips, tier }));
  const affectedServers = fault.listAffectedServers(clusterState);
  console.log(`Stack ${stackName} is healthy; ${clusterState.activeBalancer} is active.
For ${faultDurationSeconds({ hold, tier }, fault)} s, ${fault.description}.
This affects ${affectedServers.join(", ")}. The fault is undone afterwards, even after Ctrl-C.`);
  const impact = tier?.client === undefined ? "lose their connections to" : "wait for the";
  if (tier)
    console.log(`Applications ${impact} ${tier.name}, and can't write for up to ${tier.guarantee.seconds} s.
The drill writes its test data to ha_cluster_drill, and removes it afterwards.`);
  for (const server of affectedServers.filter((name) => mayLoseWrites(plan, name)))
    console.log(`If ${server} is the writer of its store, the last seconds of acknowledged writes may be LOST.`);
  for (const server of fleet.listServers("storage").filter((name) => affectedServers.includes(name)))
    console.log(`The watchdog may RESET ${server}. If it is the primary, shared folders pause until NFS has moved.`);
  if (!options.yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);

  const cloud = fault.needs === "cloud" ? await site.connectToCloud(provider) : undefined;
  const printStopping = (): void => console.log("\nStopping the drill. Wait until the fault has been undone.");
  setInterruptHandlers({ onFirstSignal: printStopping, onRepeatedSignal: printStopping });
  const trial = await conductDrill(
    {
      ...{ fleet, vips, tier, hold, perSecond: rate, signal: interruptSignal },
      targets: listDrillTargets(plan, folder),
      pings: [plan.external.ipv4.gateway, plan.internal.vip],
      hasCheckers: plan.loadBalancers[0]!.syncGroup.files.length > 0,
      log: (text) => console.log(text),
      ...(cloud === undefined ? {} : { cloud }),
      via: parseCommandPrefix(options.from) ?? site.via,
    },
    fault,
  );
  const figures = computeDrillMetrics(trial.record);
  const advertInterval = plan.loadBalancers[0]!.syncGroup.instances[0]!.advertInterval;
  const guarantees = checkFailoverGuarantees(trial, figures, advertInterval, 1000 / rate);
  const date = new Date(trial.record.startedAt).toISOString().slice(0, 16).replace("T", " ");
  const report = { stack: stackName, date: `${date} UTC`, result: trial, figures, guarantees, advertInterval };

  for (const { label: what, value, meaning } of buildMetricRows(figures))
    console.log(`${what.padEnd(18)}${value.padStart(14)}   ${meaning}`);
  for (const { text, isMet } of guarantees) console.log(`${isMet ? "passed" : "FAILED"}  ${text}`);
  for (const problem of trial.finalHealth.problems) console.log(`Problem after the drill: ${problem}`);
  const basePath = join(resolve(options.out), `drill-${date.replace(/[: ]/g, "-")}-${fault.name}`);
  mkdirSync(options.out, { recursive: true });
  writeFileSync(`${basePath}.svg`, renderTimeline(trial.record));
  writeFileSync(`${basePath}.html`, renderDrillReport({ ...report, servers: fleet.outputs.servers }));
  console.log(`${basePath}.svg\n${basePath}.html`);
  return guarantees.every(({ isMet }) => isMet) ? 0 : 1;
}

function planDrilledCluster(
  raw: Record<string, unknown>,
  stackName: string,
  deployed: DeployedLayout,
): DrillContext["plan"] {
  if (Object.hasOwn(raw, "ownConfig"))
    throw new Error(
      "Cannot run a drill on a stack with `ownConfig`. To test a failover, stop keepalived on the master.",
    );
  const { plan, problems } = validateAndPlan(raw, stackName, new Date(), deployed);
  if (!plan) throw new Error(formatProblems(problems, `stack ${stackName}`));
  return plan;
}

/** How a drill reaches the stack's state, the cloud and the VIPs. */
export interface DrillSite {
  openStack(name: string): Promise<Stack>;
  connectToCloud(provider: Record<string, unknown>): Promise<PowerControl>;
  via?: TrafficOptions["via"];
}

async function selectDrillSite(cloud: unknown): Promise<DrillSite> {
  // Only a checkout has the lab cloud. The path is computed, so that the package's build doesn't follow it.
  if (!IS_INSTALLED_PACKAGE && (cloud === "lab-dev" || cloud === "lab-test")) {
    const path = join(PACKAGE_ROOT, "dev/harness/lab/drillSite.ts");
    return ((await import(path)) as { createLabDrillSite(cloud: string): DrillSite }).createLabDrillSite(cloud);
  }
  return {
    openStack: (name) => Stack.openExisting({ name }),
    connectToCloud: (provider) => createOpenStackPowerControl(resolveCloudAccess(provider, process.env)),
  };
}

function parseCommandPrefix(prefix = ""): TrafficOptions["via"] {
  const [program, ...args] = prefix.split(/\s+/).filter((word) => word !== "");
  return program === undefined ? undefined : (...command) => [program, [...args, ...command]];
}
