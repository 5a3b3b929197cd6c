import { writeFileSync } from "node:fs";
import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { errorMessage } from "../../core/base/format.ts";
import { findMonitoring } from "../alerts/monitoringAccess.ts";
import { readAlerts } from "../alerts/readAlerts.ts";
import { renderStatusPage } from "./page/renderStatusPage.ts";
import { readMetricHistory } from "./readMetricHistory.ts";
import { gatherStatus } from "./status.ts";
import { formatStatus, listStatusSections } from "./formatStatus.ts";
import { addStackOptions, jsonOption, type StackSelection } from "../shared/options.ts";
import type { Subcommand } from "../subcommand.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";

interface StatusOptions extends StackSelection {
  json?: boolean;
  html?: string | true;
}

export const subcommand: Subcommand<StatusOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Show the firing alerts, VIP holders, backends, workers, database and storage roles, certificate expiry dates and last backups. Needs SSH access, but no cloud credentials. For a full health check, use `ha-cluster verify`.",
      )
      .addOption(jsonOption("the status"))
      .option(
        "--html [file]",
        "also write a self-contained page, with plots of the last day (default: status-<stack>.html)",
      ),
  exitCodes: {
    0: "every server was inspected, whether or not it is healthy",
    1: "some servers are unreachable; the others are shown",
    2: "invalid usage, the stack could not be read, or the page could not be written",
  },
  errorExitCode: 2,
  run: printStatus,
};

async function printStatus(options: StatusOptions): Promise<number> {
  const { stack, deployed } = await openDeployedStack(options);
  const { name } = stack.options;
  await using fleet = openSshToDeployedServers(deployed);
  const monitoring = findMonitoring(fleet, deployed);
  const [inspected, alerts, history] = await awaitUnlessInterrupted(
    Promise.all([
      gatherStatus(fleet, deployed),
      monitoring && readAlerts(monitoring),
      monitoring && options.html ? readMetricHistory(monitoring, new Date()) : undefined,
    ]),
  );
  const status = { ...inspected, alerts };
  console.log(
    options.json
      ? JSON.stringify({ version: 1, stack: name, lastUp: deployed.last, ...status }, undefined, 2)
      : formatStatus(name, status, new Date()),
  );
  if (options.html) {
    const now = new Date();
    const page = renderStatusPage({ stack: name, now, status, sections: listStatusSections(status, now), history });
    writeStatusPage(options.html === true ? `status-${name.split("/").at(-1)}.html` : options.html, page);
  }
  return status.unreachable.length === 0 ? 0 : 1;
}

function writeStatusPage(path: string, page: string): void {
  try {
    writeFileSync(path, page);
  } catch (error) {
    throw new Error(
      `Could not write the page (${errorMessage(error)}). Give --html a file in a folder that you can write to.`,
      { cause: error },
    );
  }
  // On stderr, so that the output of --json stays valid.
  console.error(`\nWrote ${path}`);
}
