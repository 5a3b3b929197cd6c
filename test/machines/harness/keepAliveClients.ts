import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../../../clients/process/poll.ts";
import type { ExternalClient } from "./load-balancers.ts";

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
  const clients = urls.map((url) => {
    const command = client.wrapCommand(process.execPath, join(import.meta.dirname, "keepAliveClient.ts"), url + path);
    const child = spawn(...command, { stdio: ["ignore", "pipe", "inherit"] });
    const connectionCounts: number[] = [];
    createInterface(child.stdout).on("line", (line) => connectionCounts.push(Number(line)));
    return { url, child, connectionCounts };
  });
  const waitForResponses = async (more: number): Promise<void> => {
    for (const { url, child, connectionCounts } of clients) {
      const total = connectionCounts.length + more;
      const isOver = () => Promise.resolve(connectionCounts.length >= total || child.exitCode !== null);
      await until(`${more} more responses from ${url}`, isOver, Boolean);
      assert.equal(child.exitCode, null, `a request to ${url} failed`);
    }
  };
  try {
    await waitForResponses(1);
    await change();
    await waitForResponses(30);
  } finally {
    for (const { child } of clients) child.kill();
  }
  return clients.map(({ connectionCounts }) => connectionCounts.at(-1)! - 1);
}
