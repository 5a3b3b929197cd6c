import { existsSync, readFileSync } from "node:fs";
import { isatty } from "node:tty";
import { type Command, Option } from "commander";
import { summarizeSshErrors } from "../../clients/ssh/sshClient.ts";
import { errorMessage } from "../../core/base/format.ts";
import { parseServerReleases, type ServerReleases } from "../../core/tiers/app/runningRelease.ts";
import { type AppLogOptions, DEFAULT_LOG_LINES, printJournals, toJournalTime } from "../logs/printAppLogs.ts";
import type { AppServerSelection } from "../shared/appServers.ts";
import { UsageError } from "../subcommand.ts";
import { type ConnectedServer, connectToGroup, type GroupConnection } from "./connectToGroup.ts";
import { readDeployTarget } from "./deployTarget.ts";

export const DEFAULT_TARGET_FILE = "deploy-target.json";

export interface DeployKeySelection extends AppServerSelection {
  target?: string;
  key?: string;
}

export function addDeployKeyOptions(command: Command): Command {
  const options = {
    "--target <file>": `use a deploy key and this target file instead of the stack (default outside a Pulumi project: ${DEFAULT_TARGET_FILE})`,
    "--key <file>": "the private deploy key (default: the key in HA_CLUSTER_DEPLOY_KEY, or else your usual SSH keys)",
  };
  for (const [flags, description] of Object.entries(options))
    command.addOption(new Option(flags, description).conflicts(["stack", "configFile"]));
  return command;
}

export function usesDeployKey({ target, key, stack, configFile }: DeployKeySelection): boolean {
  if ((target ?? key) !== undefined) return true;
  return (stack ?? configFile) === undefined && existsSync(DEFAULT_TARGET_FILE) && !existsSync("Pulumi.yaml");
}

/** Connects to the selected servers of the target file while `action` runs. */
export async function withDeployKey<T>(
  { target: file = DEFAULT_TARGET_FILE, key, group, server }: DeployKeySelection,
  action: (connection: GroupConnection) => Promise<T>,
): Promise<T> {
  const target = readDeployTarget(file);
  if (group !== undefined && group !== target.group)
    throw new UsageError(`${file} is for group ${target.group}. Give the target file of group ${group} with --target`);
  const servers = target.servers.filter(({ name }) => server === undefined || `-${name}`.endsWith(`-${server}`));
  if (servers.length === 0)
    throw new UsageError(
      `unknown server "${server!}". Choose one of: ${target.servers.map(({ name }) => name).join(", ")}`,
    );
  await using connection = await connectToGroup({ ...target, servers }, readPrivateKey(key));
  return await action(server === undefined ? connection : { ...connection, unlistedAddresses: [] });
}

function readPrivateKey(file: string | undefined): string | undefined {
  // A key that was passed instead of a path must not appear in the error.
  if (file?.includes("PRIVATE KEY"))
    throw new UsageError("--key takes a path. To pass the key itself, set HA_CLUSTER_DEPLOY_KEY");
  try {
    const text = file === undefined ? process.env["HA_CLUSTER_DEPLOY_KEY"] : readFileSync(file, "utf8");
    if (text === undefined || text.includes("PRIVATE KEY")) return text;
    throw new Error("it contains no private key. Use the file without .pub that ssh-keygen wrote");
  } catch (error) {
    throw new Error(`Cannot use ${file ?? "HA_CLUSTER_DEPLOY_KEY"}: ${errorMessage(error)}`, { cause: error });
  }
}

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
