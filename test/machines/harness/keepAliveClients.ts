import assert from "node:assert/strict";
import { join } from "node:path";
import { until } from "../../../clients/process/poll.ts";
import { ConnectionMonitors } from "../../support/monitors/monitors.ts";
import type { ExternalClient } from "./load-balancers.ts";

const MONITOR_SCRIPT = join(import.meta.dirname, "../../support/monitors/client.ts");

/**
 * Runs one keep-alive client per URL during `change`. Asserts that no request fails, and returns how often each client
 * had to reconnect.
 */
export async function countReconnectsDuring(
  client: ExternalClient,
  urls: readonly string[],
  path: string,
  change: () => Promise<void>,
): Promise<number[]> {
  const monitorSpecs = urls.map((url) => ({ witness: url, kind: "kept", url: `${url}${path}`, contains: "served" }));
  const command = [process.execPath, MONITOR_SCRIPT, JSON.stringify(monitorSpecs)];
  const monitors = new ConnectionMonitors().add([...urls], client.wrapCommand(...command));
  try {
    await monitors.waitUntilConnected();
    await change();
    await waitForResponses(monitors, 30);
  } finally {
    await monitors.stop();
  }
  return monitors.seen.map(({ breaks, renewed, witness }) => {
    assert.deepEqual(breaks, [], witness);
    return renewed;
  });
}

async function waitForResponses(monitors: ConnectionMonitors, more: number): Promise<void> {
  const before = new Map(monitors.seen.map(({ witness, beats }) => [witness, beats]));
  await until(
    `${more} more responses`,
    () => Promise.resolve(monitors.seen),
    (seen) => seen.every(({ witness, beats }) => beats >= before.get(witness)! + more),
  );
}
