import { existsSync, readFileSync } from "node:fs";
import { type Command, Option } from "commander";
import { connectToGroup, type GroupConnection } from "./connectToGroup.ts";
import { readDeployTarget } from "./deployTarget.ts";
import { errorMessage } from "../runCommand.ts";
import type { AppServerSelection } from "../shared/selectAppServers.ts";
import { UsageError } from "../subcommand.ts";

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
