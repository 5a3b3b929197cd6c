import { readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { parseDocument, stringify } from "yaml";
import { sortUnique } from "../../core/base/collections.ts";
import { errorMessage } from "../../core/base/format.ts";
import { computeClusterChange } from "../../core/diff/change.ts";
import { isNewCluster, checkSshExposure } from "../../core/diff/checks/access.ts";
import { type Deployed } from "../../core/state/deployed.ts";
import { deployedLayout } from "../../core/diff/deployedLayout.ts";
import { renderConfigTextByServer } from "../../core/diff/files.ts";
import { checkNewGroupDatabases } from "../../core/tiers/database/diff/groupDatabases.ts";
import { checkApplicationDataProtection } from "../../core/config/dataProtection.ts";
import { addressesInUse } from "../../core/diff/addressesInUse.ts";
import { pinSlots } from "../../core/diff/pinSlots.ts";
import { checkDiff } from "../../core/diff/checkDiff.ts";
import { checkFirstIpv6Ports } from "../../core/hosts/diff/checkHosts.ts";
import { describeTlsChange } from "../../core/tiers/database/diff/tls.ts";
import { describeCertificateChanges } from "../../core/diff/secretChanges.ts";
import { keepDatabaseShares } from "../../core/tiers/database/diff/keepDatabaseShares.ts";
import { assignDbMigrationServers } from "../../core/tiers/app/diff/releases.ts";
import { describeScriptUpgrade } from "../../core/diff/scriptVersions.ts";
import { summarizeDiff } from "../../core/diff/summarizeDiff.ts";
import { readProjectFile, readStackFile } from "../../core/config/readStackFile.ts";
import {
  getStackFilePath,
  hasYamlExtension,
  readOtherStackFiles,
  parseStackName,
} from "../../core/config/stackFiles.ts";
import { UNKNOWN_DEPLOYMENT } from "../../core/config/slots.ts";
import { formatProblem, formatProblems, type Problem } from "../../core/config/problems.ts";
import { findUnencryptedSecrets } from "../../core/config/unencryptedSecrets.ts";
import { readNodeFiles } from "../../core/push/readNodeFiles.ts";
import { interruptSignal } from "../../clients/process/interruption.ts";
import { findEnclosingProject, findProjectFolder, IS_INSTALLED_PACKAGE } from "../../clients/project.ts";
import { readProgramArgs } from "../../clients/pulumi/stackConfig.ts";
import { Stack } from "../../clients/pulumi/stack.ts";
import { type ClusterSummary, describePlan } from "../../core/plan/describe.ts";
import { checkTenantConflicts, NO_DEPLOYED_ADDRESSES } from "../../core/plan/checks/tenants.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import { planTenants } from "../../core/plan/tenants.ts";
import { readReleases } from "../../clients/releases/readReleases.ts";
import { describeReleaseChanges, addReleasePathsToPlan } from "../../core/tiers/app/release.ts";
import { jsonOption, stackOption } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";

interface PlanOptions {
  stack?: string;
  files?: string;
  pin?: boolean;
  fileOnly?: boolean;
  json?: boolean;
}

export const subcommand: Subcommand<PlanOptions> = {
  define: (command) =>
    command
      .description(
        "Validate a stack file, compare it with the deployed state, and print the servers, addresses, firewall rules and rollout order as YAML, followed by a summary of the changes. Needs neither cloud credentials nor the passphrase.",
      )
      .argument("[stack-or-file]", "a stack name or a YAML file (default: the selected stack; dev in a checkout)")
      .addOption(stackOption("the Pulumi stack, as an alternative to the argument"))
      .option("--files <server>", "print the configuration files of one server, such as lb-dc1")
      .option("--pin", "write each server's slot into the stack file, so that addresses no longer depend on the state")
      .option("--file-only", "do not compare with the Pulumi state or with other stack files in the folder")
      .addOption(jsonOption("the plan").conflicts(["files", "pin"])),
  exitCodes: { 0: "the stack file is valid", 1: "the stack file has problems", 2: "invalid usage" },
  errorExitCode: 1,
  run: printPlan,
};

async function printPlan(options: PlanOptions, [argument]: string[]): Promise<number> {
  if (argument !== undefined && options.stack !== undefined)
    throw new UsageError("give either a stack or file argument, or --stack, not both");
  const file = await findStackFile(argument ?? options.stack);
  const stack = parseStackName(basename(file)) ?? "dev";

  // A draft outside any project gets the current project's defaults, as with `pulumi preview --config-file`.
  const projectFolder = findEnclosingProject(dirname(file)) ?? findEnclosingProject(".") ?? dirname(file);
  const project = readProjectFile(projectFolder);
  const folder =
    resolve(projectFolder, project.stackConfigDir) === resolve(dirname(file)) ? projectFolder : dirname(file);
  const { raw: stored, cloud, problems: readProblems } = readStackFile(file, project);
  if (readProblems.length > 0) return printProblems(readProblems, file);
  const deployed = options.fileOnly ? "--file-only was given" : await tryReadDeployedState(stack);
  const isDraft = typeof deployed === "string" || (argument !== undefined && hasYamlExtension(argument));
  const args = isDraft ? undefined : await readProgramArgs(await Stack.openExisting({ name: stack }), stored, deployed);
  if (args && options.pin)
    throw new UsageError(
      `--pin edits the stack file, but the program has the settings of stack ${stack}. Set each \`slot\` there`,
    );
  const raw = args?.config ?? stored;
  interruptSignal.throwIfAborted();
  const knownSlots = typeof deployed === "string" ? UNKNOWN_DEPLOYMENT : deployedLayout(deployed);
  const {
    plan: basePlan,
    spec,
    secrets,
    problems,
    warnings,
  } = validateAndPlan(raw, stack, new Date(), knownSlots, folder);
  if (!basePlan) return printProblems(problems, file);
  const emptyState = { servers: [], releases: {}, uploadedReleases: {}, configs: {} };
  const state = typeof deployed === "string" ? emptyState : deployed;
  const releaseInfo = await readReleases(spec, basePlan, folder, state);
  const plan = assignDbMigrationServers(
    addReleasePathsToPlan(keepDatabaseShares(basePlan, state), releaseInfo.releases),
    state,
  );
  const tenant = { file: basename(file), ...(cloud !== undefined && { cloud }), spec, plan };
  const otherStacks = planTenants(options.fileOnly || args ? [] : readOtherStackFiles(folder, stack));
  const inUse = typeof deployed === "string" ? NO_DEPLOYED_ADDRESSES : addressesInUse(deployed);
  const conflicts = checkTenantConflicts(tenant, otherStacks.tenants, inUse);
  const exposures = [...checkSshExposure(raw, plan), ...findUnencryptedSecrets(stored)];
  const nodeFiles = readNodeFiles();
  const planProblems = [
    ...checkFirstIpv6Ports(plan, state),
    ...conflicts.problems,
    ...releaseInfo.problems,
    ...(typeof deployed !== "string" && isNewCluster(deployed) ? exposures : []),
    ...checkApplicationDataProtection(raw, spec),
    ...(typeof deployed === "string" ? [] : checkNewGroupDatabases(spec, deployed)),
  ];
  if (planProblems.length > 0) return printProblems(planProblems, file);
  for (const warning of [warnings, releaseInfo.warnings, exposures, otherStacks.warnings, conflicts.warnings].flat())
    console.error(`warning:\n${formatProblem(warning)}`);
  if (options.files !== undefined)
    return printServerConfigFiles(renderConfigTextByServer(plan, nodeFiles.samples), options.files);

  let changes: string[] | undefined;
  if (typeof deployed === "string") {
    console.error(`Not compared with the deployed state: ${deployed}`);
    if (options.pin && !options.fileOnly)
      return printAndReturnExitCode(
        `Cannot write the servers' address slots to ${file}: the slots of the deployed servers are unknown. If the stack was never deployed, add --file-only.`,
        1,
      );
  } else if (plan.source === "existing") {
    const change = computeClusterChange(plan, deployed);
    const refused = checkDiff(plan, spec, secrets, deployed, change);
    if (refused.length > 0) return printProblems(refused, file);
    changes = [
      "To see the changes on existing hosts, run: pulumi preview --diff",
      ...change.lostAccess.map((impact) => `customers: ${impact}`),
      ...describeCertificateChanges(plan, deployed),
      ...describeReleaseChanges(releaseInfo.releases, deployed.releases),
    ];
  } else {
    const intent = { ...spec, mayRepair: [] };
    const change = computeClusterChange(plan, deployed, intent);
    const refused = checkDiff(plan, intent, secrets, deployed, change);
    if (refused.length > 0) return printProblems(refused, file);
    const lines = [
      ...summarizeDiff(change, deployed, renderConfigTextByServer(plan, nodeFiles.samples)),
      ...describeTlsChange(plan, deployed),
      ...describeCertificateChanges(plan, deployed),
      ...describeReleaseChanges(releaseInfo.releases, deployed.releases),
      ...describeScriptUpgrade(nodeFiles, plan, deployed),
    ];
    changes = [
      "what this changes, by datacenter:",
      ...(spec.mayReplace.length > 0
        ? ["(images and zones are compared by name; pulumi preview checks the cloud)"]
        : []),
      ...(lines.length > 0 ? lines : ["nothing (secrets are not compared)"]),
    ];
  }
  if (options.pin) {
    if (changes) console.log(formatComments(changes));
    writeFileSync(file, pinSlots(parseDocument(readFileSync(file, "utf8")), spec, raw).toString({ lineWidth: 0 }));
    console.error(`Wrote every server's address slot to ${file}.`);
    return 0;
  }
  const { firewall, loadBalancers } = plan;
  const summary = {
    ...describePlan(plan),
    rollout: loadBalancers.map((node) => node.id),
    firewall: spec.ownConfig ? {} : firewall.flows,
  };
  if (options.json) return printAndReturnExitCode(JSON.stringify({ ...summary, changes }, undefined, 2), 0);
  const ending = formatComments([...summarizeCluster(stack, summary), ...(changes ?? [])]);
  return printAndReturnExitCode(`${stringify(summary, { aliasDuplicateObjects: false })}\n${ending}`, 0);
}

/** Scripts parse the output as YAML. */
function formatComments(lines: readonly string[]): string {
  return lines.join("\n").replaceAll(/^/gm, "# ");
}

function summarizeCluster(stack: string, { servers, vips }: ClusterSummary): string[] {
  const all = Object.values(servers);
  const counts = [...Map.groupBy(all, ({ role }) => role)].map(([role, { length }]) => `${length} ${role}`);
  return [
    `Stack ${stack} is valid.`,
    `datacenters: ${sortUnique(all.map(({ datacenter }) => datacenter)).join(", ")}`,
    `${all.length} servers: ${counts.join(", ")}`,
    ...Object.entries(vips).map(([name, addresses]) => `VIP ${name}: ${Object.values(addresses).join(", ")}`),
  ];
}

async function findStackFile(stackOrFile: string | undefined): Promise<string> {
  if (stackOrFile !== undefined && hasYamlExtension(stackOrFile)) return stackOrFile;
  const stack = stackOrFile ?? (IS_INSTALLED_PACKAGE ? (await Stack.openExisting({})).options.name : "dev");
  const folder = findProjectFolder();
  return relative(process.cwd(), join(folder, getStackFilePath(stack, readProjectFile(folder))));
}

function printProblems(problems: Problem[], file: string): number {
  return printAndReturnExitCode(formatProblems(problems, file), 1);
}

/** Returns the deployed state, or the reason why it cannot be read. The Pulumi stack may not exist yet. */
async function tryReadDeployedState(name: string): Promise<Deployed | string> {
  try {
    return await (await Stack.openExisting({ name })).deployed();
  } catch (error) {
    return errorMessage(error).split("\n")[0]!;
  }
}

function printServerConfigFiles(bundles: Record<string, string>, id: string): number {
  const text = bundles[id];
  if (text === undefined)
    return printAndReturnExitCode(`Unknown server ${id}. Choose one of: ${Object.keys(bundles).join(", ")}`, 2);
  process.stdout.write(text);
  return 0;
}
