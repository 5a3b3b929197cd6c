import { Argument } from "commander";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { adviseAfterRecovery } from "./advice.ts";
import { recoverDatabase, RecoveryRefusedError } from "./database.ts";
import { recoverStackState } from "./run.ts";
import { type DeployedCluster, readDeployedCluster, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { Nova } from "../../clients/openstack/nova.ts";
import { openCloudSessionForStack } from "../../clients/openstack/session.ts";
import { confirm } from "../shared/confirm.ts";
import { addStackOptions, openSelectedStack, type StackSelection, yesOption } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";

interface RecoverOptions extends StackSelection {
  unlock?: boolean;
  lost?: string[];
  yes?: boolean;
}

export const subcommand: Subcommand<RecoverOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Recover from an interrupted Pulumi run, or from the loss of the database quorum.

\`run\` removes a stale lock and imports the cloud resources that are missing from the Pulumi state. Use it after an interrupted run, or when the state is older than the cloud. It changes no server, and deletes nothing that has ever run.

\`database\` restarts the database cluster from the node with the newest data. Use it when no node accepts writes because other nodes are lost.`,
      )
      .addArgument(new Argument("<target>", "what to recover").choices(["run", "database"]))
      .option("--unlock", "for `run`: also remove a lock taken on another machine, if you know that its run has ended")
      .option(
        "--lost <server>",
        "for `database`: a node that you know is powered off, if the cloud cannot confirm it; repeatable",
        (name, names: string[] | undefined) => [...(names ?? []), name],
      )
      .addOption(yesOption()),
  exitCodes: {
    0: "recovered, or nothing to recover",
    1: "you need to investigate or decide first",
    2: "invalid usage, or the recovery failed",
  },
  errorExitCode: 2,
  run: async (options, [target]) => {
    if (target === "run" && options.lost) throw new UsageError("--lost applies only to `recover database`");
    if (target === "database" && options.unlock) throw new UsageError("--unlock applies only to `recover run`");
    const stack = await openSelectedStack(options);
    if (target === "run") return recoverPulumiState(stack, options);
    const deployed = await readDeployedCluster(stack);
    return withOperationLock(stack, deployed, ["recover", "database"], () =>
      recoverDatabaseQuorum(stack, deployed, options),
    );
  },
};

async function recoverPulumiState(stack: Stack, { unlock = false }: RecoverOptions): Promise<number> {
  const { needsOperator, wasStateOutdated } = await recoverStackState(stack, {
    unlock,
    lost: true,
    log: (line) => console.log(line),
  });
  if (needsOperator) return 1;
  const { name } = stack.options;
  return printAndReturnExitCode(
    wasStateOutdated
      ? `The Pulumi state was older than the cloud. Next, run: pulumi up --refresh --stack ${name}, then ha-cluster verify --stack ${name}`
      : `Next, run: pulumi up --stack ${name}, or pulumi destroy`,
    0,
  );
}

async function recoverDatabaseQuorum(
  stack: Stack,
  deployed: DeployedCluster,
  { lost = [], yes = false }: RecoverOptions,
): Promise<number> {
  await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
  const readServerStatus = async (id: string, name: string) =>
    deployed.cloud.used
      ? new Nova(await openCloudSessionForStack(stack, deployed)).findServerStatus(id, name)
      : "UNKNOWN";
  try {
    const message = await recoverDatabase(deployed.machines, {
      fleet,
      lostServers: lost,
      readNovaStatus: readServerStatus,
      log: (text) => console.log(text),
      confirm: async () => yes || confirm(),
    });
    console.log(message);
    return printAndReturnExitCode(await adviseAfterRecovery(stack.options.name, deployed, readServerStatus), 0);
  } catch (error) {
    if (!(error instanceof RecoveryRefusedError)) throw error;
    return printAndReturnExitCode(error.message, 1);
  }
}
