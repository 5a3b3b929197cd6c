import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { LabCluster, IpFamily } from "../../../dev/harness/cluster.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { buildLabClientCommand, LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import { addDatabaseMonitor, addHttpMonitors } from "../../support/monitors/monitorCommands.ts";
import { ConnectionMonitors } from "../../support/monitors/monitors.ts";
import { MONITOR_RELEASE } from "../../support/monitors/release.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { CLIENT, lab } from "./support.ts";
import { withoutFailedRequests } from "./withoutFailedRequests.ts";

/** New connections per second and IP family. The default suits two cores. */
export const RATE = Number(process.env.HA_CLUSTER_RATE ?? 20);

/**
 * Runs a change under continuous requests, with open downloads, WebSockets, keep-alive connections and a database
 * session. No request may fail, and no connection may break.
 *
 * @param of the cluster before the change, which must serve the monitors' release
 */
export async function changeUnderLoad(t: TestContext, of: LabCluster, change: () => Promise<string>): Promise<void> {
  const token = "written-before";
  const contains = (family: IpFamily): string => `release=${MONITOR_RELEASE} row=${token} client=${CLIENT[family]} `;
  assert.equal((await requestFromClient(lab, of.url("ipv4", `/rows/${token}`), { method: "PUT" })).status, 201);
  const path = `/content/${token}`;
  const monitors = addHttpMonitors(new ConnectionMonitors(), of, path, contains, buildLabClientCommand, CERTIFICATE);
  addDatabaseMonitor(monitors, (script) => [
    LAB_SCRIPT,
    ["ssh", "--project", of.facts.project, of.appServers[1]!, script],
  ]);
  try {
    await monitors.waitUntilConnected();
    await withoutFailedRequests(t, change, { of, path, contains, perSecond: RATE / 2 });
    for (const { witness, breaks, refused, beats } of await monitors.stop()) {
      assert.ok(beats > 0, `${witness} was never open`);
      assert.deepEqual({ breaks, refused }, { breaks: [], refused: [] }, witness);
    }
  } finally {
    await monitors.stop();
  }
}
