import { SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import { addStackOptions, type StackSelection } from "../shared/options.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { silenceInterruptMessage } from "../../clients/process/interruption.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";

interface SshOptions extends StackSelection {
  tty?: boolean;
}

export const subcommand: Subcommand<SshOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Open a shell on a server, or run a command there. Put options before the server name. You are logged in as the stack's SSH user, who can use sudo.

Host keys are checked against the Pulumi state. Internal servers are reached through a load balancer. The private key is held by a temporary ssh-agent and never written to disk.`,
      )
      .argument("<server>", "the host name or ID, such as lb-dc1")
      .argument("[command...]", "the command to run (default: a login shell)")
      .option("-t, --tty", "allocate a terminal for an interactive command, such as top")
      .passThroughOptions(),
  exitCodes: {
    0: "the remote command succeeded; its other exit codes are passed on too",
    2: "invalid usage",
    [SSH_FAILURE_EXIT_CODE]: "the stack could not be read, or the connection failed",
  },
  errorExitCode: SSH_FAILURE_EXIT_CODE,
  run: runSshSubcommand,
};

async function runSshSubcommand(options: SshOptions, [name, ...args]: string[]): Promise<number> {
  const command = args[0] === "--" ? args.slice(1) : args;
  if (command[0]?.startsWith("-"))
    throw new UsageError(`put ${command[0]} before the server name: ha-cluster ssh [options] ${name!} [command]`);
  const { stack, deployed } = await openDeployedStack(options, { runsScripts: false });
  const { machines, sshAccess } = deployed;
  const server = machines.find((machine) => machine.name === name || machine.id === name)?.name;
  if (server === undefined)
    throw new UsageError(`unknown server "${name!}". Choose one of: ${machines.map(({ id }) => id).join(", ")}`);
  if (sshAccess.ssh[server] === undefined)
    throw new Error(
      `Cannot connect to ${server}: it is not provisioned yet. Run: pulumi up --stack ${stack.options.name}`,
    );
  silenceInterruptMessage();
  return withSshAgent(sshAccess, async (ssh) => {
    const failure = await ssh.connect(server);
    if (failure !== undefined) throw new Error(`Cannot connect to ${server}: ${failure}`);
    return ssh.runOnTerminal(server, command, options.tty);
  });
}
