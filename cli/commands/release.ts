import type { Fleet } from "../../clients/ssh/fleet";
import { interruptSignal, awaitUnlessInterrupted } from "../../clients/interruption";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file";
import {
  getAppGroupName,
  type ServerReleases,
  parseServerReleases,
  planReleaseSwitch,
} from "../../core/tiers/app/runningRelease";
import { type DeployedMachine, readDeployedCluster, openSshToDeployedServers } from "../../clients/pulumi/deployed";
import { formatReleasesJson } from "../jsonOutput";
import { addStackOptions, jsonOption, openSelectedStack, type StackSelection } from "../options";
import { printAndReturnExitCode } from "../runCommand";
import type { Subcommand } from "../subcommand";

interface ReleaseOptions extends StackSelection {
  group?: string;
  to?: string;
  json?: boolean;
}

/** The time limit for one server to drain, start another application release and pass its health checks. */
const RELEASE_SWITCH_TIMEOUT_SECONDS = 600;

export const subcommand: Subcommand<ReleaseOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `List the releases that are installed on the application servers, or switch to one of them.

Servers switch one at a time. Each is drained, starts the release, and must pass its health check. A server that fails keeps its current release and stops the run. \`pulumi up\` keeps your choice until the content of \`release\` in the stack file changes.`,
      )
      .option("--group <name>", "the application server group; required with --to if there are several")
      .option("--to <release>", "switch to this release: a name from the list, or `previous`")
      .addOption(jsonOption("the list").conflicts("to")),
  exitCodes: {
    0: "success",
    1: "a server did not switch to the release",
    2: "invalid usage, or a server could not be inspected",
  },
  errorExitCode: 2,
  run: runReleaseSubcommand,
};

async function runReleaseSubcommand(options: ReleaseOptions): Promise<number> {
  const deployed = await readDeployedCluster(await openSelectedStack(options));
  const appServers = deployed.machines.filter(({ role }) => role === "app-server");
  const groups = [...new Set(appServers.map(getAppGroupName))];
  const groupList = groups.join(", ") || "none";
  const group = options.group ?? (groups.length === 1 ? groups[0] : undefined);
  if (group !== undefined && !groups.includes(group))
    return printAndReturnExitCode(`Unknown application server group ${group}. The stack's groups: ${groupList}`, 2);
  if (options.to !== undefined && group === undefined)
    return printAndReturnExitCode(`--to needs --group. The stack's groups: ${groupList}`, 2);
  const fleet = openSshToDeployedServers(deployed);
  try {
    const selected = appServers.filter((server) => group === undefined || getAppGroupName(server) === group);
    const results = await awaitUnlessInterrupted(Promise.all(selected.map((server) => listReleases(fleet, server))));
    const errors = results.filter((result) => typeof result === "string");
    const servers = results.filter((result) => typeof result !== "string");
    if (options.to !== undefined && servers.length > 0) return await switchRelease(fleet, servers, errors, options.to);
    if (options.json) console.log(formatReleasesJson(servers, errors));
    else if (servers.length > 0) console.log(formatReleases(servers));
    return errors.length === 0
      ? 0
      : printAndReturnExitCode(`Cannot list the releases of these servers:\n${errors.join("\n")}`, 2);
  } finally {
    await fleet.close();
  }
}

/** Returns the application releases installed on a server, or an error message. */
async function listReleases(fleet: Fleet, { name }: DeployedMachine): Promise<ServerReleases | string> {
  const { code, stdout, stderr } = await fleet.run(name, `${SERVER_SCRIPTS_DIR}/switch-release.sh --list`);
  return code === 0 ? parseServerReleases(name, stdout) : `${name}: ${stderr.trim() || `ssh exited with code ${code}`}`;
}

/** Switches each server to an application release in turn, skipping servers that are unreachable or lack it. */
async function switchRelease(
  fleet: Fleet,
  reachable: readonly ServerReleases[],
  errors: readonly string[],
  target: string,
): Promise<number> {
  const selection = planReleaseSwitch(target, reachable);
  if (typeof selection === "string")
    return printAndReturnExitCode(`Nothing was changed: ${selection}\n${formatReleases(reachable)}`, 1);
  const { release, servers, missingOn } = selection;
  for (const server of servers) {
    if (server.running === release) {
      console.log(`${server.name}: already runs ${release}`);
      continue;
    }
    interruptSignal.throwIfAborted();
    const script = `${SERVER_SCRIPTS_DIR}/switch-release.sh ${release}`;
    const { code, stdout, stderr } = await fleet.run(server.name, script, { seconds: RELEASE_SWITCH_TIMEOUT_SECONDS });
    const output = `${server.name}: ${(stderr + stdout).trim()}`;
    if (code !== 0) return printAndReturnExitCode(`${output}\nThe remaining servers were not changed.`, 1);
    console.log(output);
  }
  const skipped = [
    ...missingOn.map(({ name, running }) => `${name} does not have this release, and still runs ${running}`),
    ...errors.map((error) => `${error}; this server may run a different release when it comes back`),
  ];
  if (skipped.length === 0) return 0;
  return printAndReturnExitCode(
    `${skipped.join("\n")}\nTo take a server out of rotation, run: ha-cluster server drain NAME`,
    1,
  );
}

function formatReleases(servers: readonly ServerReleases[]): string {
  return servers
    .flatMap((server) => [
      server.name,
      ...server.installed.map((release) => `  ${release}${formatReleaseStatus(release, server)}`),
    ])
    .join("\n");
}

function formatReleaseStatus(release: string, { running, previous, inStackFile }: ServerReleases): string {
  const labels = [
    ...(release === running ? ["running"] : []),
    ...(release === previous ? ["previous"] : []),
    ...(release === inStackFile ? ["in the stack file"] : []),
  ];
  return labels.length === 0 ? "" : `  (${labels.join(", ")})`;
}
