import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type MeasuredRollout, type RolloutTrafficOptions, runUnderTraffic } from "../../../dev/harness/rollout.ts";
import { groupFailures, summarizeAttempts } from "../../../dev/harness/summarizeAttempts.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import type { LabCluster } from "../../../dev/harness/cluster.ts";
import { cluster } from "./support.ts";

/** Requests per second to each URL. A higher rate causes failures on a busy machine. */
const PER_SECOND = 5;

/** Two HTTP requests for each HTTPS request, because TLS handshakes take most of the CPU time. */
const DEFAULT_LOAD = { perSecond: PER_SECOND, totalPerSecond: 3 * PER_SECOND };

/**
 * Runs a change under continuous HTTP and HTTPS requests, by default over IPv4 and IPv6, and asserts that none fails.
 *
 * @param options.path the request path. With `/`, each request writes a row and reads it back. Default: `/healthz`.
 * @param options.of the cluster before the change. Default: the shared test cluster.
 */
export async function withoutFailedRequests(
  t: TestContext,
  change: () => Promise<string>,
  {
    path,
    of = cluster,
    ...load
  }: { path?: string; of?: LabCluster } & Partial<
    Pick<RolloutTrafficOptions, "families" | "perSecond" | "totalPerSecond" | "targets">
  > = {},
): Promise<MeasuredRollout> {
  const folder = temporaryFolder();
  try {
    const caFile = join(folder.path, "ca.pem");
    writeFileSync(caFile, CERTIFICATE);
    const options = {
      families: ["ipv4", "ipv6"] as const,
      ...(load.perSecond === undefined ? DEFAULT_LOAD : { perSecond: load.perSecond }),
      ...load,
      caFile,
      ...(path !== undefined && { path }),
    };
    const rollout = await runUnderTraffic(of, options, change);
    const failures = groupFailures(rollout.attempts);
    const { sent, failed, slowest, retransmitted } = summarizeAttempts(rollout.attempts);
    t.diagnostic(
      `${rollout.seconds.toFixed(1)} s; ${failed} of ${sent} requests failed, slowest ${slowest} ms, ${retransmitted} over 900 ms, client at most ${Math.round(rollout.trafficGeneratorLagMs)} ms late`,
    );
    assert.deepEqual(failures, []);
    return rollout;
  } finally {
    folder.remove();
  }
}
