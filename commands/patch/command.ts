import { Option } from "commander";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import {
  setInterruptHandlers,
  interruptSignal,
  getSignalExitCode,
  awaitUnlessInterrupted,
} from "../../clients/process/interruption.ts";
import { type ServerUpdateStatus, needsPatching, REBOOT_POLICIES, type RebootPolicy } from "./facts.ts";
import { createPatchActions, queryServerUpdateStatus } from "./actions.ts";
import { selectServersByName, sortInPatchOrder, type PatchTarget } from "./order.ts";
import { patchInRounds } from "./restartRounds.ts";
import type { PatchOutcome } from "./rollout.ts";
import { formatPatchPlan, formatPatchPlanJson } from "./formatPlan.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { type DeployedCluster, readDeployedCluster, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { addStackOptions, jsonOption, openSelectedStack, type StackSelection, yesOption } from "../shared/options.ts";
import { printAndReturnExitCode, notDeployedMessage } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";
import { getAppGroupName } from "../../core/state/ServerFiles.ts";
import { isOwnedMachine } from "../../core/state/inventory.ts";
import { requireSupportedScripts } from "../shared/deployedStack.ts";

interface PatchOptions extends StackSelection {
  only?: string[];
  reboot: RebootPolicy;
  dryRun?: boolean;
  list?: boolean;
  json?: boolean;
  yes?: boolean;
}

export const subcommand: Subcommand<PatchOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Update packages and reboot, one server at a time. Shows the plan and asks for confirmation first.

The cluster must be healthy before each server. After a failure, repeat the command to resume.`,
      )
      .option("--only <server...>", "update only these servers, by host name or ID (such as lb-dc1)")
      .addOption(
        new Option("--reboot <when>", "when to reboot; `needed` means after an update of the kernel or of files in use")
          .choices(REBOOT_POLICIES)
          .default("needed"),
      )
      .option("--dry-run", "show the plan and exit")
      .option("--list", "list every package update")
      .addOption(jsonOption("the plan of --dry-run"))
      .addOption(yesOption())
      // Server names may follow other options, as in `--only lb-dc1 --yes lb-dc2`.
      .allowExcessArguments(),
  exitCodes: {
    0: "success, or nothing to do",
    1: "the cluster is unhealthy or locked, an update failed, or you cancelled",
    2: "invalid usage, or a server could not be inspected",
  },
  errorExitCode: 2,
  run: runPatchSubcommand,
};

async function runPatchSubcommand(options: PatchOptions, args: string[]): Promise<number> {
  if (args.length > 0 && options.only === undefined)
    throw new UsageError(`unexpected argument "${args[0]!}". To select servers, write: --only ${args.join(" ")}`);
  if (options.json && !options.dryRun) throw new UsageError("--json needs --dry-run");
  const names = [...(options.only ?? []), ...args].flatMap((list) => list.split(",")).filter(Boolean);
  const stack = await openSelectedStack(options);
  const stackName = stack.options.name;
  const deployed = await readDeployedCluster(stack);
  requireSupportedScripts(deployed);
  const servers = selectServersByName<PatchTarget>(deployed.machines, names);
  const refusal = findReasonToRefusePatching(stackName, deployed);
  if (refusal !== undefined) return printAndReturnExitCode(refusal, 1);
  if (typeof servers === "string") return printAndReturnExitCode(servers, 2);
  await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
  const patch = () => patchServers({ stackName, deployed, servers, fleet }, options);
  return await (options.dryRun ? patch() : withOperationLock(stack, deployed, ["patch", ...names], patch));
}

/** Returns the reason why this stack cannot be patched, if there is one. */
function findReasonToRefusePatching(stackName: string, { machines }: DeployedCluster): string | undefined {
  if (machines.length === 0) return notDeployedMessage(stackName);
  if (!machines.every(isOwnedMachine))
    return `Cannot patch stack ${stackName}: it uses existing hosts, whose updates ha-cluster does not manage. Update them with your own tools.`;
  const outdated = machines.filter(
    ({ scripts, files }) =>
      scripts === undefined && !files.some(({ path }) => path === `${SERVER_SCRIPTS_DIR}/patch.sh`),
  );
  if (outdated.length === 0) return undefined;
  return `Cannot patch ${outdated.map(({ name }) => name).join(", ")}: the update script is not installed. Install it with: pulumi up --stack ${stackName}`;
}

interface PatchContext {
  stackName: string;
  deployed: DeployedCluster;
  servers: PatchTarget[];
  fleet: SshClient;
}

async function patchServers(context: PatchContext, options: PatchOptions): Promise<number> {
  const { stackName, deployed, servers, fleet } = context;
  const verifyCommand = `ha-cluster verify --stack ${stackName}`;
  const actions = createPatchActions(fleet, deployed, (text) => console.log(text));
  const { problems, active, storagePrimary } = await awaitUnlessInterrupted(actions.queryClusterHealth());
  if (problems.length > 0) {
    const list = problems.map((problem) => `  ${problem}`).join("\n");
    return printAndReturnExitCode(
      `Stack ${stackName} is unhealthy. Nothing was changed.\n${list}\nFor fixes, run: ${verifyCommand}`,
      1,
    );
  }
  const inspected = await awaitUnlessInterrupted(
    Promise.all(
      sortInPatchOrder(servers, active, storagePrimary).map(async (server) => ({
        server,
        facts: await queryServerUpdateStatus(fleet, server),
      })),
    ),
  );
  const errors = inspected.flatMap(({ server, facts }) =>
    typeof facts === "string" ? `${server.name}: ${facts}` : [],
  );
  if (errors.length > 0)
    return printAndReturnExitCode(`Cannot list the pending updates. Nothing was changed.\n${errors.join("\n")}`, 2);
  const appServers = deployed.machines.filter(({ role }) => role === "app-server");
  const groups = [...Map.groupBy(appServers, getAppGroupName).values()];
  const planned = inspected.map(({ server, facts }) => ({
    ...server,
    facts: facts as ServerUpdateStatus,
    isOnlyServer: groups.some((members) => members.length === 1 && members[0]!.id === server.id),
  }));
  if (options.json) return printAndReturnExitCode(formatPatchPlanJson(planned, active, options.reboot), 0);
  console.log(`stack ${stackName}: all ${deployed.machines.length} servers are healthy\n`);
  console.log(formatPatchPlan(planned, active, options.reboot, options.list === true));
  if (options.dryRun || !planned.some(({ facts }) => needsPatching(facts, options.reboot))) return 0;
  if (!options.yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);

  setInterruptHandlers({
    onFirstSignal: () =>
      console.log("Stopping after the current server, which is out of rotation until its update finishes."),
    onRepeatedSignal: () => {
      console.log(`Exiting now. The current server finishes its update by itself. Check it with: ${verifyCommand}`);
      void fleet.close().finally(() => process.exit(getSignalExitCode()));
    },
  });
  const outcome = await patchInRounds(planned, options.reboot, actions, interruptSignal);
  return printPatchOutcome(outcome, verifyCommand);
}

function printPatchOutcome({ done, upToDate, remaining, stopped }: PatchOutcome, verifyCommand: string): number {
  const list = (names: readonly string[]): string => (names.length === 0 ? "none" : names.join(", "));
  console.log(`\nUpdated: ${list(done)}`);
  if (upToDate.length > 0) console.log(`Already up to date: ${list(upToDate)}`);
  if (stopped === undefined) return 0;
  const { server, why, isServing } = stopped;
  const state = isServing === undefined ? "" : isServing ? ", which is in service" : ", which is OUT OF SERVICE";
  console.error(`Stopped${server === undefined ? "" : ` at ${server}${state}`}:\n${why.replace(/^/gm, "  ")}`);
  console.error(`Not updated: ${list(remaining)}`);
  if (isServing === false) console.error(`To repair the server, run: ${verifyCommand} --repair`);
  console.error(`To resume, run: ha-cluster ${process.argv.slice(2).join(" ")}`);
  return 1;
}
