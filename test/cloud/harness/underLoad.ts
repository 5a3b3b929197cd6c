import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { LabCluster, IpFamily } from "../../../dev/harness/cluster.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { type MeasuredRollout, runUnderTraffic } from "../../../dev/harness/rollout.ts";
import { buildLabClientCommand, LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import { groupFailures, summarizeAttempts } from "../../../dev/harness/summarizeAttempts.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { recordImpactResult } from "../../support/impactTable.ts";
import type { MonitorSummary } from "../../support/monitors/lines.ts";
import { addDatabaseMonitor, addHttpMonitors } from "../../support/monitors/monitorCommands.ts";
import { MONITOR_RELEASE } from "../../support/monitors/release.ts";
import { ConnectionMonitors } from "../../support/monitors/monitors.ts";
import { CLIENT, cluster, lab } from "./support.ts";

/** New connections per second and IP family. The default suits two cores; the results record the rate. */
export const RATE = Number(process.env.HA_CLUSTER_RATE ?? 20);

/**
 * How many of those connections request content, half of them over HTTPS. A TLS handshake costs the client as much as
 * four plain requests.
 */
const CONTENT_RATE = Number(process.env.HA_CLUSTER_COSTLY ?? RATE);

export const LOAD = { perSecond: CONTENT_RATE / 2, totalPerSecond: RATE };

/** Describes a change for {@link changeUnderLoad}. */
export interface LoadScenario {
  /** The label in the results table. */
  name: string;
  /** The cluster before the change. Default: the shared test cluster. */
  of?: LabCluster;
  /** The application server that holds the database session. The change must not remove it. */
  session?: string;
  /** A certificate that clients trust in addition to the shared test certificate. */
  trusted?: string;
  /** How many servers of each role stop. Each stop closes connections after a minute of draining (docs/rollouts.md). */
  stops?: { loadBalancers?: number; databases?: number; appServers?: number; session?: number };
}

/**
 * Runs a change under continuous requests, with open downloads, WebSockets, keep-alive connections and a database
 * session. No request may fail. A long-lived connection may break only once for each stopped server on its path.
 */
export async function changeUnderLoad(
  t: TestContext,
  row: LoadScenario,
  change: () => Promise<string>,
): Promise<MeasuredRollout> {
  const { name, of = cluster, session = "test-app-dc2-1", stops = {} } = row;
  const folder = temporaryFolder();
  const token = "written-before";
  const expectedBody = (family: IpFamily): string =>
    `release=${MONITOR_RELEASE} row=${token} client=${CLIENT[family]} `;
  const caFile = join(folder.path, "ca.pem");
  const ca = `${CERTIFICATE}\n${row.trusted ?? ""}`;
  writeFileSync(caFile, ca);
  const { status } = await requestFromClient(lab, of.url("ipv4", `/rows/${token}`), { method: "PUT" });
  assert.equal(status, 201);
  const path = `/content/${token}`;
  const monitors = addHttpMonitors(new ConnectionMonitors(), of, path, expectedBody, buildLabClientCommand, ca);
  addDatabaseMonitor(monitors, (script) => [LAB_SCRIPT, ["ssh", "--project", of.facts.project, session, script]]);
  try {
    await monitors.waitUntilConnected();
    const options = { families: ["ipv4", "ipv6"] as const, ...LOAD, caFile, path, contains: expectedBody };
    const rollout = await runUnderTraffic(of, options, change);
    const seen = await monitors.stop();
    const failures = groupFailures(rollout.attempts);
    const { sent, failed, slowest, retransmitted } = summarizeAttempts(rollout.attempts);
    const result = {
      row: CONTENT_RATE < RATE ? `${name} (${CONTENT_RATE} content requests per second)` : name,
      rate: RATE,
      seconds: rollout.seconds,
      ...{ sent, failed, slowest, retransmitted },
      late: Math.round(rollout.trafficGeneratorLagMs),
      handovers: rollout.vrrpHistory.handovers,
      failures,
      seen,
    };
    for (const line of recordImpactResult(result)) t.diagnostic(line);
    assert.deepEqual(failures, []);
    assertConnectionsSurvived(seen, stops);
    return rollout;
  } finally {
    await monitors.stop();
    folder.remove();
  }
}

function assertConnectionsSurvived(
  seen: readonly MonitorSummary[],
  { loadBalancers = 0, databases = 0, appServers = 0, session = 0 }: LoadScenario["stops"] & {},
): void {
  for (const { witness, breaks, refused, beats } of seen) {
    const allowedBreaks = { download: loadBalancers + appServers, socket: loadBalancers + appServers, kept: 0 };
    const maxBreaks = { ...allowedBreaks, session: loadBalancers + databases + session }[/^\w+/.exec(witness)![0]]!;
    const details = breaks.map(({ at, error, age }) => `${new Date(at).toISOString()} after ${age} ms: ${error}`);
    assert.ok(beats > 0, `${witness} was never open`);
    assert.ok(
      breaks.length <= maxBreaks,
      `${witness} broke ${breaks.length} times, expected at most ${maxBreaks}: ${details.join("; ")}`,
    );
    assert.deepEqual(refused, [], `${witness} must reconnect on the first attempt`);
  }
}
