import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { type Journey } from "../../support/runner/journey.ts";
import { requestRow } from "../harness/application.ts";
import { startMirrorAndDns, withBareImage } from "../harness/bareImage.ts";
import { listNovaServers } from "../harness/deployedResources.ts";
import { JOURNEY_FOLDER, openJourneyStack, waitUntilVerified } from "../harness/journey.ts";
import { lab, openTestStack, runCli, runCliOrFail, stackFile } from "../harness/support.ts";
import { prepareBackups } from "../upgrades/testUpgradeFrom.ts";

/** Writes the stack file of a Galera cluster on the bare image, with a backup host, for this version of ha-cluster. */
export async function prepareGaleraStack(checkout = ROOT): Promise<Stack> {
  const file = withBareImage(stackFile(checkout));
  file.set("backup", await prepareBackups(await openTestStack(file, JOURNEY_FOLDER, checkout)));
  return openTestStack(file, JOURNEY_FOLDER, checkout);
}

export const galeraJourney: Journey = {
  startServices: startMirrorAndDns,
  async build() {
    const stack = await prepareGaleraStack();
    await stack.up();
    await runCliOrFail("backup", stack, "now");
    await this.checkHealth();
  },
  async checkHealth() {
    const stack = await openJourneyStack();
    await waitUntilVerified(() => runCli("verify", stack));
  },
};

/** Each request to this path writes a row, and reads it back. */
export const WRITE_TRAFFIC = { path: "/" };

export async function waitForRow(token: string, status: number, method = "GET"): Promise<void> {
  await until(
    `${method} of the row ${token} to return ${status}`,
    () => requestRow(token, method),
    (found) => found === status,
    { seconds: 60 },
  );
}

export async function waitForGaleraSize(server: string, size: number): Promise<void> {
  await until(
    `${server} to count ${size} members`,
    () => lab.sshOrThrow(server, `mariadb -BNe "SHOW STATUS LIKE 'wsrep_cluster_size'"`),
    (shown) => shown.trim().endsWith(`\t${size}`),
    { seconds: 180 },
  );
}

export async function waitForNovaStatus(server: string, status: string): Promise<void> {
  await until(
    `Nova to report ${server} as ${status}`,
    listNovaServers,
    (servers) => servers.some((each) => each.name === server && each.status === status),
    { seconds: 120, intervalMs: 1000 },
  );
}
