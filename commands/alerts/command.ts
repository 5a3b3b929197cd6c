import { Argument, InvalidArgumentError } from "commander";
import { getOperatorName } from "../../clients/git.ts";
import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { type DeployedCluster, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { formatColumns, formatUtcMinute } from "../../core/base/format.ts";
import { findMonitoring, type MonitoringAccess } from "./monitoringAccess.ts";
import { readAlerts } from "./readAlerts.ts";
import { sendTestAlerts } from "./sendTestAlerts.ts";
import { expireSilence, silenceAlerts } from "./silenceAlerts.ts";
import { formatAlerts, shortenSilenceId } from "./formatAlerts.ts";
import { addStackOptions, jsonOption, type StackSelection } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { isOwnedMachine } from "../../core/state/inventory.ts";

interface AlertsOptions extends StackSelection {
  for?: string;
  comment?: string;
  json?: boolean;
}

const DEFAULT_SILENCE_DURATION = "2h";

export const subcommand: Subcommand<AlertsOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `List, silence or test the alerts of a stack that has \`monitoring.alerts\`.

\`list\` shows the firing alerts and the active silences.

\`silence\` stops the notifications for the named alerts, servers or datacenters. If you name an alert and a server, it covers only that alert on that server. \`unsilence\` ends a silence early.

\`test\` sends a test alert from each load balancer, and reports whether each receiver accepted it.`,
      )
      .addArgument(
        new Argument("[action]", "what to do").choices(["list", "silence", "unsilence", "test"]).default("list"),
      )
      .argument("[names...]", "the alerts, servers or datacenters to silence, or the ID of the silence to end")
      .option(
        "--for <duration>",
        `how long to silence, such as 30m, 12h or 7d (default: ${DEFAULT_SILENCE_DURATION})`,
        parseSilenceDuration,
      )
      .option("--comment <text>", "the reason for the silence, for your colleagues")
      .addOption(jsonOption("the result of `list`")),
  exitCodes: {
    0: "success, whether or not alerts are firing",
    1: "a test alert was not delivered",
    2: "invalid usage, alerts are not set up, or monitoring does not answer",
  },
  errorExitCode: 2,
  run: runAlertsAction,
};

function parseSilenceDuration(text: string): string {
  if (/^[1-9]\d{0,3}[mhdw]$/.test(text)) return text;
  throw new InvalidArgumentError(
    "Expected a whole number of minutes, hours, days or weeks, such as 30m, 12h, 7d or 2w.",
  );
}

function checkAlertsUsage(options: AlertsOptions, action: string, names: string[]): void {
  if (action === "silence" && names.length === 0)
    throw new UsageError("name the alert, server or datacenter to silence, as in: ha-cluster alerts silence db-dc2");
  if (action === "unsilence" && (names.length !== 1 || names[0] === ""))
    throw new UsageError("give the ID of one silence. List them with: ha-cluster alerts");
  if ((action === "list" || action === "test") && names.length > 0)
    throw new UsageError(`\`alerts ${action}\` takes no names`);
  if (options.json && action !== "list") throw new UsageError("--json works only with `alerts list`");
  if ((options.for ?? options.comment) !== undefined && action !== "silence")
    throw new UsageError("--for and --comment work only with `alerts silence`");
}

async function runAlertsAction(options: AlertsOptions, [action = "list", ...names]: string[]): Promise<number> {
  checkAlertsUsage(options, action, names);
  const { stack, deployed } = await openDeployedStack(options);
  const { name } = stack.options;
  await using fleet = openSshToDeployedServers(deployed);
  const access = findMonitoring(fleet, deployed);
  if (!access) return printAndReturnExitCode(describeMissingAlerts(name, deployed), 2);
  if (action === "list") return await awaitUnlessInterrupted(printAlerts(access, name, options));
  if (action === "test") return await awaitUnlessInterrupted(printTestResults(access));
  const { silence, unconfirmed } = await awaitUnlessInterrupted(
    action === "unsilence"
      ? expireSilence(access, names[0]!)
      : silenceAlerts(access, deployed.machines, {
          names,
          duration: options.for ?? DEFAULT_SILENCE_DURATION,
          author: getOperatorName(),
          comment: options.comment || "no reason given",
        }),
  );
  console.log(
    action === "unsilence"
      ? `Ended the silence of ${silence.matchers.join(" ")}.`
      : `Silenced ${silence.matchers.join(" ")} until ${formatUtcMinute(silence.until)}.
To end it early, run: ha-cluster alerts unsilence ${shortenSilenceId(silence.id)} --stack ${name}`,
  );
  for (const balancer of unconfirmed)
    console.error(`warning: ${balancer} did not confirm the change. It gets it when it reaches the others again.`);
  return 0;
}

function describeMissingAlerts(stackName: string, { machines }: DeployedCluster): string {
  return machines.some(isOwnedMachine)
    ? `Stack ${stackName} was deployed without alerts. Set monitoring.alerts (docs/monitor.md), then run: pulumi up --stack ${stackName}`
    : `Stack ${stackName} uses existing hosts, which send no alerts themselves. Monitor them from your own Prometheus (docs/monitor.md).`;
}

async function printAlerts(access: MonitoringAccess, stack: string, { json }: AlertsOptions): Promise<number> {
  const alerts = await readAlerts(access);
  console.log(json ? JSON.stringify({ version: 1, stack, ...alerts }, undefined, 2) : formatAlerts(alerts));
  return alerts.error === undefined ? 0 : 2;
}

async function printTestResults(access: MonitoringAccess): Promise<number> {
  console.log("Sending a test alert from each load balancer. This can take a minute.");
  const deliveries = await sendTestAlerts(access, getOperatorName());
  const rows = deliveries.map(({ balancer, channel, error }) => [
    balancer,
    channel,
    error === undefined ? "sent" : `FAILED: ${error}`,
  ]);
  for (const line of formatColumns(rows)) console.log(`  ${line}`);
  if (deliveries.every(({ error }) => error === undefined)) return 0;
  return printAndReturnExitCode(
    "Check monitoring.alerts in the stack file, and that the receiver accepts connections from every load balancer.",
    1,
  );
}
