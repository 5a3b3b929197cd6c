import { Argument } from "commander";
import { getOperatorName } from "../../clients/git.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { toShellWord } from "../../core/diff/author.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { addStackOptions, type StackSelection } from "../shared/options.ts";
import type { Subcommand } from "../subcommand.ts";
import { type MaintenanceState, selectServices, switchMaintenance } from "./switchMaintenance.ts";

export const subcommand: Subcommand<StackSelection> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Show visitors a service's 503 page, or serve them again. The switch survives failovers, restarts and deployments.",
      )
      .addArgument(new Argument("<state>", "whether to show the page").choices(["on", "off"]))
      .argument("[services...]", "names from `services` in the stack file (default: the only HTTP service)"),
  exitCodes: {
    0: "the active load balancer has switched",
    1: "the active load balancer has not confirmed the switch",
    2: "invalid usage, or the service cannot be switched",
  },
  errorExitCode: 2,
  run: async (options, [word, ...names]) => {
    const state = word as MaintenanceState;
    const { deployed } = await openDeployedStack(options);
    const balancers = deployed.machines.filter(({ role, commands }) => role === "load-balancer" && commands.config);
    const services = selectServices(balancers, state, names);
    await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
    const { isDone, message } = await switchMaintenance(
      fleet,
      balancers.map(({ name }) => name),
      { state, services, who: toShellWord(getOperatorName()) },
    );
    return printAndReturnExitCode(message, isDone ? 0 : 1);
  },
};
