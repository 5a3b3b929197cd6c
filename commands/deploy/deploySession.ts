import { spawn } from "node:child_process";
import { setMaxListeners } from "node:events";
import { createInterface } from "node:readline";
import { awaitUnlessInterrupted, interruptSignal } from "../../clients/process/interruption.ts";
import { summarizeSshErrors } from "../../clients/ssh/sshClient.ts";
import { parseServerReleases, type ServerReleases } from "../../core/tiers/app/runningRelease.ts";
import type { ConnectedServer } from "./connectToGroup.ts";
import { PROTOCOL_TOKENS } from "../../core/push/scriptConstants.ts";
import { OUTDATED_SCRIPTS_MESSAGE } from "../runCommand.ts";

const HEARTBEAT_MS = 5000;

/** A step of a rollout failed on a server. */
export class DeployStepError extends Error {}

/** A locked server, which runs the steps of a rollout; see deploy-session.sh. */
export interface DeploySession extends ConnectedServer, ServerReleases {
  /** Whether the server is unhealthy, refuses connections, or was interrupted during a switch. */
  isUnsettled: boolean;
  /**
   * Runs a step and returns its output. Throws a {@link DeployStepError} if it fails.
   *
   * @param showLine receives each line as it arrives, and returns true to leave it out of the output
   */
  run: (step: string, showLine?: (line: string) => boolean) => Promise<string>;
}

/**
 * Locks all servers while `rollOut` runs. Every client locks them in the same order, so a second one waits at the first
 * server.
 */
export async function withDeploySessions<T>(
  servers: readonly ConnectedServer[],
  rollOut: (sessions: DeploySession[]) => Promise<T>,
): Promise<T> {
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  try {
    const sessions: DeploySession[] = [];
    for (const server of servers) sessions.push(await awaitUnlessInterrupted(openSession(server, closing)));
    return await rollOut(sessions);
  } finally {
    closing.abort();
  }
}

async function openSession({ name, ssh: client }: ConnectedServer, closing: AbortController): Promise<DeploySession> {
  const ssh = spawn("ssh", [...client.sshArguments(name), "session"], { detached: true, signal: closing.signal });
  let errors = "";
  ssh.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
  // A lost connection is reported when the output ends.
  for (const emitter of [ssh, ssh.stdin]) emitter.on("error", () => undefined);
  const closed = new Promise<void>((resolve) =>
    ssh.on("close", (code) => {
      // Another deployment may have started by now, so the other servers must not continue either.
      if (code === PROTOCOL_TOKENS.EXIT_LOCK_LOST)
        closing.abort(new DeployStepError(`${name}: ${summarizeSshErrors(errors)}`));
      resolve();
    }),
  );
  const lines = createInterface({ input: ssh.stdout })[Symbol.asyncIterator]();

  async function readResult(showLine?: (line: string) => boolean): Promise<string> {
    let output = "";
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      if (line.value === "==> 0") return output.trim();
      if (/^==> \d+$/.test(line.value)) throw new DeployStepError(`${name}: ${output.trim()}`);
      if (!showLine?.(line.value)) output += `${line.value}\n`;
    }
    await closed;
    closing.signal.throwIfAborted();
    throw new DeployStepError(`${name}: ${summarizeSshErrors(errors)}`);
  }

  function run(step: string, showLine?: (line: string) => boolean): Promise<string> {
    interruptSignal.throwIfAborted();
    closing.signal.throwIfAborted();
    ssh.stdin.write(`${step}\n`);
    return readResult(showLine);
  }

  // Sent ahead, so that the lock also expires if this process is suspended while it waits for the lock.
  ssh.stdin.write("status heartbeat\n");
  await readResult((line) => {
    console.log(`${name}: ${line}`);
    return true;
  });
  const status = await readResult();
  if (!/^heartbeat$/m.test(status)) throw new DeployStepError(`${name}: ${OUTDATED_SCRIPTS_MESSAGE}`);
  const heartbeat = setInterval(() => ssh.stdin.write("\n"), HEARTBEAT_MS).unref();
  void closed.then(() => clearInterval(heartbeat));
  return { ...parseServerReleases(name, status), ssh: client, isUnsettled: /^unsettled$/m.test(status), run };
}
