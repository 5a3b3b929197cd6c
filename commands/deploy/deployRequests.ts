import { isatty } from "node:tty";
import { summarizeSshErrors } from "../../clients/ssh/sshClient.ts";
import { parseServerReleases, type ServerReleases } from "../../core/tiers/app/runningRelease.ts";
import { type AppLogOptions, DEFAULT_LOG_LINES, printJournals, toJournalTime } from "../logs/printAppLogs.ts";
import type { ConnectedServer } from "./connectToGroup.ts";

// The requests of a deploy key that need no lock; see deploy-request.sh.

/** Returns the releases on a server, or an error message. */
export async function listWithDeployKey({ name, ssh }: ConnectedServer): Promise<ServerReleases | string> {
  const { code, stdout, stderr } = await ssh.exec(name, "list");
  return code === 0 ? parseServerReleases(name, stdout) : `${name}: ${summarizeSshErrors(stderr)}`;
}

/** Runs a command, or a shell if `args` is empty, and returns its exit code. */
export function execWithDeployKey({ name, ssh }: ConnectedServer, args: readonly string[]): Promise<number> {
  const command = (args.length > 0 ? args : ["bash"]).map(encodeArgument);
  return ssh.runOnTerminal(name, ["exec", ...command], [0, 1, 2].every(isatty));
}

/** Returns whether the logs of all servers were read. */
export function printLogsWithDeployKey(
  servers: readonly ConnectedServer[],
  { follow = false, since, lines }: AppLogOptions,
): Promise<boolean> {
  const count = lines ?? (since === undefined ? DEFAULT_LOG_LINES[follow ? "follow" : "once"] : "all");
  const request = `logs ${follow} ${count} ${encodeArgument(toJournalTime(since ?? ""))}`;
  return printJournals(servers, follow, ({ name, ssh }, signal) => ssh.readLines(name, request, signal));
}

function encodeArgument(text: string): string {
  return `:${Buffer.from(text).toString("base64")}`;
}
