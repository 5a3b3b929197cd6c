import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { RotationReader, SHOW_ROTATION_COMMAND } from "../../clients/ssh/balancers/rotationReader.ts";
import { describeMissingServers } from "../deploy/connectToGroup.ts";
import { DeployStepError, withDeploySessions } from "../deploy/deploySession.ts";
import { openOperatorSession, rebuildRelease } from "./rebuildRelease.ts";
import type { RolloutServer } from "../deploy/rollOutRelease.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { addStackOptions } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { selectAppServers } from "../shared/appServers.ts";
import type { Subcommand } from "../subcommand.ts";
import { addDeployKeyOptions, type DeployKeySelection, usesDeployKey, withDeployKey } from "../deploy/deployKey.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";

interface RebuildOptions extends DeployKeySelection {
  force?: boolean;
}

export const subcommand: Subcommand<RebuildOptions> = {
  define: (command) =>
    addDeployKeyOptions(addStackOptions(command))
      .description(
        `Build the running release again, for example after a change to a variable that its build reads.

Nothing is uploaded. The result is a new release, NAME.r1, which is checked and rolled out like any other, but without a migration.`,
      )
      .option("--group <name>", "the application server group; required if there are several")
      .option("--force", "restart even the group's last healthy server, which interrupts the site"),
  exitCodes: {
    0: "success",
    1: "a step failed, a server was unreachable, or only one was healthy",
    2: "invalid usage, or the rebuild could not start",
  },
  errorExitCode: 2,
  run: (options) => (usesDeployKey(options) ? rebuildWithDeployKey(options) : rebuildWithStack(options)),
};

function rebuildWithDeployKey(options: RebuildOptions): Promise<number> {
  return withDeployKey(options, (connection) =>
    withDeploySessions(connection.servers, (sessions) =>
      rebuildAndReport([...sessions, ...describeMissingServers(connection)], connection.rotation, options),
    ),
  );
}

async function rebuildWithStack(options: RebuildOptions): Promise<number> {
  const { stack, deployed } = await openDeployedStack(options);
  const { servers } = selectAppServers(deployed, options);
  await using ssh = openSshToDeployedServers(deployed);
  return await withOperationLock(stack, deployed, ["rebuild", options.group], async () => {
    const results = await awaitUnlessInterrupted(
      Promise.all(servers.map(({ name }) => openOperatorSession(ssh, name))),
    );
    const rotation = new RotationReader(
      (deployed.sshAccess.jumpHosts ?? []).map((name) => () => ssh.runOrThrow(name, SHOW_ROTATION_COMMAND)),
      (text) => console.error(`warning: ${text}`),
    );
    return rebuildAndReport(results, rotation, options);
  });
}

/** @param results the group's servers, with an error message for each that is unreachable */
async function rebuildAndReport(
  results: readonly (RolloutServer | string)[],
  rotation: RotationReader,
  { force = false }: RebuildOptions,
): Promise<number> {
  const servers = results.filter((result) => typeof result !== "string");
  const errors = results.filter((result) => typeof result === "string").join("\n");
  if (servers.length === 0) throw new Error(`Cannot reach any server of the group:\n${errors}`);
  try {
    const release = await rebuildRelease(servers, rotation, { hasPeers: results.length > 1, force });
    if (errors === "") return printAndReturnExitCode(`Deployed ${release}`, 0);
    return printAndReturnExitCode(
      `Deployed ${release}, except to these servers:\n${errors}\nThey catch up when they are back.`,
      1,
    );
  } catch (error) {
    if (!(error instanceof DeployStepError)) throw error;
    return printAndReturnExitCode(
      `${error.message}\nThe rebuild stopped. To see what each server runs: ha-cluster release`,
      1,
    );
  }
}
