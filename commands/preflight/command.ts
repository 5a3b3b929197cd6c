import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { findProjectFolder } from "../../clients/project.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { readStackConfig } from "../../clients/pulumi/stackConfig.ts";
import { SshClient } from "../../clients/ssh/sshClient.ts";
import { hasCloud } from "../../core/base/machineSources.ts";
import { containsProblemReport, formatProblem, formatProblems, type Problem } from "../../core/config/problems.ts";
import type { Secrets } from "../../core/config/spec.ts";
import { computeClusterChange } from "../../core/diff/change.ts";
import { REFUSAL_WARNING_PREFIX } from "../../core/diff/checkOverwrite.ts";
import { checkFirstIpv6Ports } from "../../core/hosts/diff/checkHosts.ts";
import { checkHostKeysRecorded } from "../../core/hosts/diff/dedicatedHosts.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { readNodeFiles } from "../../core/push/readNodeFiles.ts";
import { inspectNewHosts } from "../../program/hosts/dedicated/inspectHosts.ts";
import { listHostLogins } from "../../program/hosts/dedicated/listHostLogins.ts";
import { getHostRequirements, getPlannedSshAccess } from "../../program/hosts/existing.ts";
import type { HostFinding } from "../../program/hosts/findings.ts";
import { readDedicatedStack } from "../hosts/readDedicatedStack.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { addStackOptions, jsonOption, openSelectedStack, type StackSelection } from "../shared/options.ts";
import type { Subcommand } from "../subcommand.ts";
import { inspectAppHosts } from "./applications.ts";
import { checkHosts } from "./checkHosts.ts";
import { diffHostFiles } from "./differences.ts";
import { inspectHosts, inspectTakeover } from "./inspectHosts.ts";

interface PreflightOptions extends StackSelection {
  json?: boolean;
  diff?: boolean;
}

export const subcommand: Subcommand<PreflightOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Check that the first deployment can succeed.

For a stack on dedicated or existing hosts, inspects the hosts without changing them. For an OpenStack stack, runs the checks of a preview.`,
      )
      .addOption(jsonOption("the findings on existing hosts").conflicts("diff"))
      .option("--diff", "instead of findings, show how the first deployment changes the files on each existing host"),
  exitCodes: { 0: "ready to deploy", 1: "a deployment would fail", 2: "invalid usage, or the checks could not run" },
  errorExitCode: 2,
  run: runPreflightSubcommand,
};

async function runPreflightSubcommand(options: PreflightOptions): Promise<number> {
  const stack = await openSelectedStack(options);
  const { name } = stack.options;
  const { spec, plan, secrets, problems, warnings } = validateAndPlan(
    await readStackConfig(stack),
    name,
    new Date(),
    undefined,
    findProjectFolder(),
  );
  if (!spec) return printAndReturnExitCode(formatProblems(problems, `stack ${name}`), 2);
  if (spec.machines.source !== "existing") {
    if (options.json || options.diff) {
      const flag = options.json ? "--json" : "--diff";
      return printAndReturnExitCode(
        `${flag} applies only to existing hosts, and stack ${name} ${hasCloud(plan) ? "creates its servers in OpenStack" : "has dedicated hosts"}. Run: pulumi preview ${flag} --stack ${name}`,
        2,
      );
    }
    const hostProblems = hasCloud(plan) ? [] : await inspectDedicatedHosts(stack);
    if (hostProblems.length > 0) return printAndReturnExitCode(formatProblems(hostProblems, `stack ${name}`), 1);
    const { text, code } = await runCloudPreflight(stack, hasCloud(plan) ? "cloud" : "host");
    console.log(text);
    return code;
  }
  const unlistedPorts = spec.ownConfig ? checkFirstIpv6Ports(plan, await stack.deployed()) : [];
  if (unlistedPorts.length > 0) return printAndReturnExitCode(formatProblems(unlistedPorts, `stack ${name}`), 1);
  for (const warning of warnings) console.error(`warning:\n${formatProblem(warning)}`);
  const expected = getHostRequirements(spec, spec.machines, plan);
  await using fleet = new SshClient(getPlannedSshAccess(plan, secrets));
  if (options.diff) return await printHostFileDiffs(fleet, plan, secrets);
  const appHosts = await awaitUnlessInterrupted(inspectAppHosts(fleet, expected.applications));
  const { inspections: loadBalancers, sent: packets } = await awaitUnlessInterrupted(inspectHosts(fleet, expected));
  const reachable = loadBalancers.filter(({ facts }) => facts !== undefined).map(({ host }) => host.name);
  const takeover = await awaitUnlessInterrupted(inspectTakeover(fleet, plan, reachable, secrets.ownConfig));
  const findings = [...checkHosts(expected, loadBalancers, packets, appHosts), ...takeover];
  const hostCount = loadBalancers.length + appHosts.length;
  console.log(
    options.json ? JSON.stringify(findings, undefined, 2) : formatFindings(findings, hostCount, packets.length),
  );
  return findings.some(({ level }) => level === "problem") ? 1 : 0;
}

async function inspectDedicatedHosts(stack: Stack): Promise<Problem[]> {
  const { plan, deployed, keys } = await readDedicatedStack(stack);
  const change = computeClusterChange(plan, deployed);
  const missing = checkHostKeysRecorded(plan, change);
  return missing.length > 0 ? missing : inspectNewHosts(plan, listHostLogins(plan, change, keys));
}

/** Prints how the first deployment would change each host's files, in rollout order and without passwords. */
async function printHostFileDiffs(fleet: SshClient, plan: Plan, secrets: Secrets): Promise<number> {
  const { samples } = readNodeFiles();
  const hosts = await awaitUnlessInterrupted(
    Promise.all(
      [...plan.appServers, ...plan.loadBalancers].map((node) => diffHostFiles(fleet, plan, node, secrets, samples)),
    ),
  );
  for (const { host, text, unreachable } of hosts) {
    console.log(`### ${host}`);
    if (unreachable === undefined) console.log(text || "The first deployment changes no files.\n");
    else console.log(`✖ Cannot inspect this host: ${unreachable}\n    For a fix, run preflight without --diff.\n`);
  }
  return hosts.some(({ unreachable }) => unreachable !== undefined) ? 2 : 0;
}

function formatFindings(findings: readonly HostFinding[], hostCount: number, packetCount: number): string {
  const lines = findings.map(
    ({ level, host, what, hint }) => `${level === "problem" ? "✖" : "!"} ${host} ${what}\n    ${hint}`,
  );
  const problemCount = findings.filter(({ level }) => level === "problem").length;
  const result =
    problemCount === 0
      ? "Ready for `pulumi up`."
      : `Fix ${problemCount} ${problemCount === 1 ? "problem" : "problems"} before you run \`pulumi up\`.`;
  return [...lines, `Inspected ${hostCount} hosts and sent ${packetCount} test packets between them. ${result}`].join(
    "\n",
  );
}

/**
 * Runs the preflight checks of an OpenStack stack through `pulumi preview`. Returns the report and the command's exit
 * code.
 */
export async function runCloudPreflight(stack: Stack, subject = "cloud"): Promise<{ text: string; code: number }> {
  const { code, stdout, stderr } = await stack.preview(["--json"]);
  const { diagnostics = [] } = JSON.parse(stdout.startsWith("{") ? stdout : "{}") as {
    diagnostics?: { severity: string; message: string }[];
  };
  const messages = diagnostics
    .filter(({ severity }) => ["warning", "error"].includes(severity))
    .map(({ message }) => message.trimEnd());
  if (messages.some((each) => each.includes(REFUSAL_WARNING_PREFIX))) return { text: messages.join("\n"), code: 1 };
  if (code === 0)
    return { text: [...messages, `The ${subject} checks passed. You can run \`pulumi up\`.`].join("\n"), code };
  const text = messages.join("\n") || stdout + stderr;
  return { text, code: containsProblemReport(text) ? 1 : 2 };
}
