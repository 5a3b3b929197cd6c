import { readDeployedServers } from "../shared/deployedStack.ts";
import { addStackOptions, jsonOption, openSelectedStack, type StackSelection } from "../shared/options.ts";
import type { Subcommand } from "../subcommand.ts";
import type { StatusFormats } from "./printStatus.ts";

export const subcommand: Subcommand<StackSelection & StatusFormats> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Show the firing alerts, VIP holders, backends, workers, database and storage roles, certificate expiry dates and last backups. Needs SSH access, but no cloud credentials. For a full health check, use `ha-cluster verify`.",
      )
      .addOption(jsonOption("the status"))
      .option(
        "--html [file]",
        "also write a self-contained page, with plots of the last day (default: status-<stack>.html)",
      ),
  exitCodes: {
    0: "every server was inspected, whether or not it is healthy",
    1: "some servers are unreachable; the others are shown",
    2: "invalid usage, the stack could not be read, or the page could not be written",
  },
  errorExitCode: 2,
  run: async (options) => {
    const stack = await openSelectedStack(options);
    // Loading the rest takes as long as Pulumi's export.
    const [deployed, { printStatus }] = await Promise.all([readDeployedServers(stack), import("./printStatus.ts")]);
    return printStatus(stack.options.name, deployed, options);
  },
};
