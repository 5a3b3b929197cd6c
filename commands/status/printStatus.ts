import { writeFileSync } from "node:fs";
import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import { PooledScripts } from "../../clients/ssh/pooledScripts.ts";
import { errorMessage } from "../../core/base/format.ts";
import { findMonitoring } from "../alerts/monitoringAccess.ts";
import { readAlerts } from "../alerts/readAlerts.ts";
import { renderStatusPage } from "./page/renderStatusPage.ts";
import { readMetricHistory } from "./readMetricHistory.ts";
import { gatherStatus } from "./status.ts";
import { formatStatus, listStatusSections } from "./formatStatus.ts";

export interface StatusFormats {
  json?: boolean;
  html?: string | true;
}

export async function printStatus(name: string, deployed: DeployedCluster, options: StatusFormats): Promise<number> {
  using fleet = new PooledScripts(deployed.sshServers ?? []);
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
