import { Argument } from "commander";
import { formatIsoSecond } from "../../core/base/format.ts";
import { toShellWord } from "../../core/diff/author.ts";
import { getOperatorName } from "../../clients/git.ts";
import { interruptSignal, awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { createServerDrainActions, drainServers, queryBackendStatesByBalancer, returnToRotation } from "./drain.ts";
import { resolveDrainTargetServer } from "./findServer.ts";
import {
  listReachableBalancers,
  listBackendServers,
  describeUnreachableBalancers,
  formatBackendStatusTable,
} from "./messages.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { formatBackendStatusJson } from "../shared/jsonOutput.ts";
import { addStackOptions, jsonOption, createMinimumNumberParser, type StackSelection } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";

interface ServerOptions extends StackSelection {
  seconds: number;
  force?: boolean;
  json?: boolean;
}

export const subcommand: Subcommand<ServerOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Take application or database servers out of rotation on all load balancers, or put them back.

\`drain\` stops new requests to the servers and waits for running requests to finish. A drained server stays out of rotation across restarts and deployments.

\`ready\` puts the servers back and waits until they pass the health check of every load balancer.

\`status\` shows the state of the named servers, or of all servers, on each load balancer.`,
      )
      .addArgument(new Argument("<action>", "what to do").choices(["drain", "ready", "status"]))
      .argument("[servers...]", "host names or IDs, such as app-dc1-1")
      .option("--seconds <number>", "how long to wait", createMinimumNumberParser(0), 60)
      .option("--force", "drain even the last healthy server of a backend, which takes its service down")
      .addOption(jsonOption("the result of `status`")),
  exitCodes: {
    0: "success",
    1: "the action failed on a load balancer, or timed out",
    2: "invalid usage, or no load balancer is reachable",
  },
  errorExitCode: 2,
  run: runServerAction,
};

async function runServerAction(options: ServerOptions, [action, ...names]: string[]): Promise<number> {
  const { seconds, force = false } = options;
  if (action !== "status" && names.length === 0)
    throw new UsageError(`name the servers for \`${action!}\`. List them with: ha-cluster server status`);
  if (options.json && action !== "status") throw new UsageError("--json works only with `server status`");
  const { stack, deployed } = await openDeployedStack(options);
  // Run ssh in its own process session to survive Ctrl-C, so that a drain or undrain reaches every load balancer.
  await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
  const actions = createServerDrainActions(fleet, deployed, (text) => console.log(text));
  const rotations = await awaitUnlessInterrupted(queryBackendStatesByBalancer(actions));
  if (listReachableBalancers(rotations).length === 0)
    return printAndReturnExitCode(describeUnreachableBalancers(rotations).join("\n"), 2);
  const resolved = names.map((name) => resolveDrainTargetServer(name, deployed, listBackendServers(rotations)));
  // A server may be named twice, by host name and by ID.
  const targets = [...new Map(resolved.map((target) => [target.server, target])).values()];
  const refusals = targets.flatMap(({ undrainableHint }) => undrainableHint ?? []);
  if (refusals.length > 0) return printAndReturnExitCode(refusals.join("\n"), 2);
  const servers = targets.map(({ server }) => server);
  if (action === "status") {
    const format = options.json ? formatBackendStatusJson : formatBackendStatusTable;
    console.log(format(rotations, servers.length === 0 ? listBackendServers(rotations) : servers));
    return describeUnreachableBalancers(rotations).length === 0 ? 0 : 1;
  }
  interruptSignal.throwIfAborted();
  if (action === "ready") return (await returnToRotation(servers, seconds, actions)) ? 0 : 1;
  const author = { since: formatIsoSecond(), who: toShellWord(getOperatorName()) };
  const records = targets.map(({ server, machine }) => ({ server, machine, ...author }));
  return await withOperationLock(stack, deployed, ["server", "drain", ...servers], async () =>
    (await drainServers(records, { seconds, force }, actions)) ? 0 : 1,
  );
}
