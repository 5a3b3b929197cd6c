import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { RotationReader, SHOW_ROTATION_COMMAND } from "../../clients/ssh/balancers/rotationReader.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { type RestartableServer, restartServers } from "./restartServers.ts";
import { describeMissingServers } from "../deploy/connectToGroup.ts";
import { DeployStepError, withDeploySessions } from "../deploy/deploySession.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { addStackOptions } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { selectAppServers } from "../shared/appServers.ts";
import type { Subcommand } from "../subcommand.ts";
import { addDeployKeyOptions, type DeployKeySelection, usesDeployKey, withDeployKey } from "../deploy/deployKey.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";

interface RestartOptions extends DeployKeySelection {
  force?: boolean;
}

/** The time limit for one server to drain, stop its workers, start again and pass its health checks. */
const RESTART_TIMEOUT_SECONDS = 600;

export const subcommand: Subcommand<RestartOptions> = {
  define: (command) =>
    addDeployKeyOptions(addStackOptions(command))
      .description(
        `Restart the application and its workers, without changing the release.

Servers drain and restart one at a time, and one that fails its health check stops the run.`,
      )
      .option("--group <name>", "the application server group; required if there are several and --server is not given")
      .option("--server <name>", "the host name or ID of one server (default: all servers of the group)")
      .option("--force", "restart even the group's last healthy server, which interrupts the site"),
  exitCodes: {
    0: "success",
    1: "a server failed or was unreachable, or only one was healthy",
    2: "invalid usage, or the restart could not start",
  },
  errorExitCode: 2,
  run: (options) => (usesDeployKey(options) ? restartWithDeployKey(options) : restartWithStack(options)),
};

function restartWithDeployKey(options: RestartOptions): Promise<number> {
  return withDeployKey(options, (connection) =>
    withDeploySessions(connection.servers, (sessions) => {
      const servers = sessions.map((session) => ({ ...session, restart: () => session.run("restart all") }));
      return restartAndReport(servers, describeMissingServers(connection), connection.rotation, options);
    }),
  );
}

async function restartWithStack(options: RestartOptions): Promise<number> {
  const { stack, deployed } = await openDeployedStack(options);
  const names = selectAppServers(deployed, options).servers.map(({ name }) => name);
  await using ssh = openSshToDeployedServers(deployed);
  return await withOperationLock(stack, deployed, ["restart", options.server ?? options.group], async () => {
    const probes = await awaitUnlessInterrupted(Promise.all(names.map((name) => ssh.run(name, "true"))));
    const errors = probes.flatMap(({ code, stderr }, at) => (code === 0 ? [] : `${names[at]!}: ${stderr.trim()}`));
    const servers = names
      .filter((_, at) => probes[at]!.code === 0)
      .map((name) => ({ name, restart: () => restartOverSsh(ssh, name) }));
    const rotation = new RotationReader(
      (deployed.sshAccess.jumpHosts ?? []).map((name) => () => ssh.runOrThrow(name, SHOW_ROTATION_COMMAND)),
      (text) => console.error(`warning: ${text}`),
    );
    return restartAndReport(servers, errors, rotation, options);
  });
}

async function restartOverSsh(ssh: SshClient, name: string): Promise<string> {
  const script = `${SERVER_SCRIPTS_DIR}/switch-release.sh --restart all`;
  const { code, stdout, stderr } = await ssh.run(name, script, { seconds: RESTART_TIMEOUT_SECONDS });
  if (code === 0) return stdout;
  throw new DeployStepError(`${name}: ${stderr.trim()}`);
}

async function restartAndReport(
  servers: readonly RestartableServer[],
  errors: readonly string[],
  rotation: RotationReader,
  { force = false }: RestartOptions,
): Promise<number> {
  try {
    await restartServers(servers, rotation, force);
  } catch (error) {
    if (!(error instanceof DeployStepError)) throw error;
    return printAndReturnExitCode(`${error.message}\nThe remaining servers were not restarted.`, 1);
  }
  return errors.length === 0 ? 0 : printAndReturnExitCode(`These servers were not restarted:\n${errors.join("\n")}`, 1);
}
