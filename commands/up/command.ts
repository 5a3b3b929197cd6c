import { PULUMI_UP_TIMEOUT_MS } from "../../clients/pulumi/stack.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { selectAppServers } from "../shared/appServers.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { addStackOptions, type StackSelection, yesOption } from "../shared/options.ts";
import type { Subcommand } from "../subcommand.ts";
import { listTargetOptions } from "./listTargetOptions.ts";

interface UpOptions extends StackSelection {
  yes?: boolean;
}

export const subcommand: Subcommand<UpOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Apply the stack file's changes to the named application groups, and leave all other changes pending.

Shows a preview first, unless you give --yes. A change that also needs the load balancers or the database, such as a new server, is refused: run \`pulumi up\` for it.`,
      )
      .argument("<group...>", "the application server groups")
      .addOption(yesOption()),
  exitCodes: { 0: "success", 1: "the change was refused or cancelled, or it failed", 2: "invalid usage" },
  errorExitCode: 2,
  run: updateGroups,
};

async function updateGroups(options: UpOptions, groups: string[]): Promise<number> {
  const { stack, deployed } = await openDeployedStack(options);
  const names = groups.flatMap((group) => selectAppServers(deployed, { group }).servers.map(({ name }) => name));
  const ids = deployed.machines.filter(({ name }) => names.includes(name)).map(({ id }) => id);
  const args = [...stack.stackArguments(), "--suppress-outputs", ...listTargetOptions(ids, await stack.deployed())];
  const run = async (...command: string[]): Promise<boolean> => {
    const echo = (text: string, stream: "stdout" | "stderr"): void => void process[stream].write(text);
    return (await stack.pulumi([...command, ...args], { echo, timeout: PULUMI_UP_TIMEOUT_MS })).code === 0;
  };
  if (options.yes !== true) {
    if (!(await run("preview"))) return 1;
    if (!(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);
  }
  return (await run("up", "--yes", "--skip-preview")) ? 0 : 1;
}
