import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { interruptSignal, awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { RotationReader, SHOW_ROTATION_COMMAND } from "../../clients/ssh/balancers/rotationReader.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import {
  type ReleaseOrigin,
  type ServerReleases,
  parseServerReleases,
  planReleaseSwitch,
  STALE_BUILD_WARNING,
} from "../../core/tiers/app/runningRelease.ts";
import { type DeployedMachine, readDeployedCluster, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { describeMissingServers } from "../deploy/connectToGroup.ts";
import {
  addDeployKeyOptions,
  type DeployKeySelection,
  listWithDeployKey,
  usesDeployKey,
  withDeployKey,
} from "../deploy/deployKey.ts";
import { DeployStepError, withDeploySessions } from "../deploy/deploySession.ts";
import { completeRollout, type RolloutServer } from "../deploy/rollOutRelease.ts";
import { formatReleasesJson } from "../shared/jsonOutput.ts";
import { addStackOptions, jsonOption, openSelectedStack } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import type { Subcommand } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";
import { getAppGroupName } from "../../core/state/ServerFiles.ts";
import { requireSupportedScripts } from "../shared/deployedStack.ts";

interface ReleaseOptions extends DeployKeySelection {
  to?: string;
  json?: boolean;
}

/** The time limit for one server to drain, start another application release and pass its health checks. */
const RELEASE_SWITCH_TIMEOUT_SECONDS = 600;

export const subcommand: Subcommand<ReleaseOptions> = {
  define: (command) =>
    addDeployKeyOptions(addStackOptions(command))
      .description(
        `List the releases that are installed on the application servers, or switch to one of them.

Servers switch one at a time, and one that fails keeps its release and stops the run. \`pulumi up\` keeps your choice until the content of \`release\` in the stack file changes.`,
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
  run: (options) => (usesDeployKey(options) ? runWithDeployKey(options) : runWithStack(options)),
};

function runWithDeployKey({ to, json, ...selection }: ReleaseOptions): Promise<number> {
  return withDeployKey(selection, async (connection) => {
    const errors = describeMissingServers(connection);
    if (to === undefined)
      return printReleases([...(await Promise.all(connection.servers.map(listWithDeployKey))), ...errors], json);
    return withDeploySessions(connection.servers, (sessions) =>
      switchRelease(sessions, errors, to, connection.rotation),
    );
  });
}

async function runWithStack(options: ReleaseOptions): Promise<number> {
  const stack = await openSelectedStack(options);
  const deployed = await readDeployedCluster(stack);
  requireSupportedScripts(deployed);
  const appServers = deployed.machines.filter(({ role }) => role === "app-server");
  const groups = [...new Set(appServers.map(getAppGroupName))];
  const groupList = groups.join(", ") || "none";
  const group = options.group ?? (groups.length === 1 ? groups[0] : undefined);
  if (group !== undefined && !groups.includes(group))
    return printAndReturnExitCode(`Unknown application server group ${group}. The stack's groups: ${groupList}`, 2);
  if (options.to !== undefined && group === undefined)
    return printAndReturnExitCode(`--to needs --group. The stack's groups: ${groupList}`, 2);
  await using fleet = openSshToDeployedServers(deployed);
  const listOrSwitch = async (): Promise<number> => {
    const selected = appServers.filter((server) => group === undefined || getAppGroupName(server) === group);
    const results = await awaitUnlessInterrupted(Promise.all(selected.map((server) => listReleases(fleet, server))));
    const errors = results.filter((result) => typeof result === "string");
    const servers = results.filter((result) => typeof result !== "string");
    if (options.to === undefined || servers.length === 0) return printReleases(results, options.json);
    const rotation = new RotationReader(
      (deployed.sshAccess.jumpHosts ?? []).map((name) => () => fleet.runOrThrow(name, SHOW_ROTATION_COMMAND)),
      (text) => console.error(`warning: ${text}`),
    );
    const runStep = async (name: string, step: string): Promise<string> => {
      const script = `${SERVER_SCRIPTS_DIR}/switch-release.sh ${step.startsWith("switch ") ? step.slice("switch ".length) : `--${step}`}`;
      const { code, stdout, stderr } = await fleet.run(name, script, { seconds: RELEASE_SWITCH_TIMEOUT_SECONDS });
      const output = (stderr + stdout).trim();
      if (code !== 0) throw new DeployStepError(`${name}: ${output}`);
      return output;
    };
    const sessions = servers.map((each) => ({
      ...each,
      isUnsettled: false,
      run: (step: string) => runStep(each.name, step),
    }));
    return await switchRelease(sessions, errors, options.to, rotation);
  };
  if (options.to === undefined) return await listOrSwitch();
  return await withOperationLock(stack, deployed, ["release", options.to], listOrSwitch);
}

function printReleases(results: readonly (ServerReleases | string)[], asJson = false): number {
  const errors = results.filter((result) => typeof result === "string");
  const servers = results.filter((result) => typeof result !== "string");
  if (asJson) console.log(formatReleasesJson(servers, errors));
  else if (servers.length > 0) console.log(formatReleases(servers));
  if (servers.some(({ hasStaleBuild }) => hasStaleBuild)) console.error(STALE_BUILD_WARNING);
  return errors.length === 0
    ? 0
    : printAndReturnExitCode(`Cannot list the releases of these servers:\n${errors.join("\n")}`, 2);
}

/** Returns the application releases installed on a server, or an error message. */
async function listReleases(fleet: SshClient, { name }: DeployedMachine): Promise<ServerReleases | string> {
  const { code, stdout, stderr } = await fleet.run(name, `${SERVER_SCRIPTS_DIR}/switch-release.sh --list`);
  return code === 0 ? parseServerReleases(name, stdout) : `${name}: ${stderr.trim() || `ssh exited with code ${code}`}`;
}

/** Switches each server to an application release in turn, leaving those that are unreachable or lack it to catch up. */
async function switchRelease(
  reachable: readonly RolloutServer[],
  errors: readonly string[],
  target: string,
  rotation: RotationReader,
): Promise<number> {
  const selection = planReleaseSwitch(target, reachable);
  if (typeof selection === "string")
    return printAndReturnExitCode(`Nothing was changed: ${selection}\n${formatReleases(reachable)}`, 1);
  const { release, servers, missingOn } = selection;
  const switching = reachable.filter((each) => servers.includes(each));
  for (const server of await rotation.sortUnhealthyFirst(switching)) {
    if (server.running === release && !server.isUnsettled) {
      console.log(`${server.name}: already runs ${release}`);
      continue;
    }
    const risk = await rotation.describeLastHealthyServer(server.name, { waits: false });
    if (risk !== undefined) console.error(`warning: ${risk}`);
    interruptSignal.throwIfAborted();
    try {
      console.log(`${server.name}: ${await server.run(`switch ${release}`)}`);
    } catch (error) {
      if (!(error instanceof DeployStepError)) throw error;
      return printAndReturnExitCode(`${error.message}\nThe remaining servers were not changed.`, 1);
    }
  }
  await completeRollout(switching, release);
  const skipped = [
    ...missingOn.map(({ name }) => `${name} does not have this release, and now copies it from a peer`),
    ...errors.map((error) => `${error}; this server catches up when it is back`),
  ];
  if (skipped.length === 0) return 0;
  return printAndReturnExitCode(`${skipped.join("\n")}\nTo see what each server runs: ha-cluster release`, 1);
}

function formatReleases(servers: readonly ServerReleases[]): string {
  return servers
    .flatMap((server) => [
      server.name,
      ...server.installed.map(
        (release) =>
          `  ${release}${formatOrigin(server.origins?.[release])}${formatReleaseStatus(release, server, servers)}`,
      ),
    ])
    .join("\n");
}

function formatOrigin(origin: ReleaseOrigin | undefined): string {
  return origin ? `  ${origin.time}  ${origin.commit ?? "no commit"}  ${origin.deployer}` : "";
}

function formatReleaseStatus(release: string, server: ServerReleases, all: readonly ServerReleases[]): string {
  const { running, previous, inStackFile } = server;
  // A rollout stops at the first failure, so most servers never try a broken release.
  const failedOn = all.filter(({ failed }) => failed?.includes(release)).map(({ name }) => name);
  const labels = [
    ...(release === running ? ["running"] : []),
    ...(release === previous ? ["previous"] : []),
    ...(release === inStackFile ? ["in the stack file"] : []),
    ...(failedOn.length > 0 ? [`failed on ${failedOn.join(" and ")}`] : []),
  ];
  return labels.length === 0 ? "" : `  (${labels.join(", ")})`;
}
