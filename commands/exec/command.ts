import { isatty } from "node:tty";
import { getOperatorName } from "../../clients/git.ts";
import { silenceInterruptMessage } from "../../clients/process/interruption.ts";
import { SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { toShellWord } from "../../core/diff/author.ts";
import {
  addDeployKeyOptions,
  type DeployKeySelection,
  execWithDeployKey,
  usesDeployKey,
  withDeployKey,
} from "../deploy/deployKey.ts";
import { type AppServerAccess, readSelectedAppServers } from "../shared/appServers.ts";
import { addStackOptions } from "../shared/options.ts";
import type { Subcommand } from "../subcommand.ts";

export const subcommand: Subcommand<DeployKeySelection> = {
  define: (command) =>
    addDeployKeyOptions(addStackOptions(command))
      .description(
        `Run a command on one application server, in the current release and with the application's user and environment. For example: \`ha-cluster exec -- python3 manage.py shell\`.

Arguments are passed literally; for variables and pipes, use \`sh -c '...'\`. Standard input is forwarded, and the command gets a terminal unless its input or output is redirected. The command is stopped when the SSH connection closes. The server logs only the program's name, but its process list shows the arguments, so pass passwords on standard input.`,
      )
      .argument("[command...]", "the command and its arguments (default: a shell)")
      .option("--group <name>", "the application server group; required if there are several and --server is not given")
      .option("--server <name>", "the host name or ID of the server (default: the group's first reachable server)")
      .passThroughOptions(),
  exitCodes: {
    0: "the command succeeded; its other exit codes are passed on too",
    2: "invalid usage",
    [SSH_FAILURE_EXIT_CODE]: "the stack could not be read, or the connection failed",
  },
  errorExitCode: SSH_FAILURE_EXIT_CODE,
  run: async (options, args) => {
    const access = usesDeployKey(options) ? undefined : await readSelectedAppServers(options);
    silenceInterruptMessage();
    if (access) return execInApp(access, args);
    return withDeployKey(options, ({ servers }) => execWithDeployKey(servers[0]!, args));
  },
};

const EXEC_SCRIPT = `${SERVER_SCRIPTS_DIR}/exec-over-ssh.sh`;
const OUTDATED_SCRIPTS_MESSAGE = "The scripts on this server are too old for ha-cluster exec. Run: pulumi up";

/**
 * Runs a command, or a shell if `args` is empty, in the application's environment on the first reachable server. A
 * command that may have started is never retried on another server.
 *
 * @returns the command's exit code
 */
export async function execInApp({ servers, sshAccess }: AppServerAccess, args: string[]): Promise<number> {
  const words = (args.length > 0 ? args : ["bash"]).map(quoteForShell).join(" ");
  const operator = toShellWord(getOperatorName());
  const command = [
    `[ -e ${EXEC_SCRIPT} ] || { echo '${OUTDATED_SCRIPTS_MESSAGE}' >&2; exit ${SSH_FAILURE_EXIT_CODE}; };`,
    // sudo logs its arguments, but not the environment. The parent of the login shell is this connection's sshd process.
    `export EXEC_ARGUMENTS="$PPID "${quoteForShell(words)};`,
    `exec sudo -n -E sh -c 'eval "exec env OPERATOR=${operator} ${EXEC_SCRIPT} $EXEC_ARGUMENTS"'`,
  ];
  // A remote terminal would merge stderr into stdout, and alter redirected data.
  const forceTty = [0, 1, 2].every(isatty);
  return withSshAgent(sshAccess, async (ssh) => {
    for (const { name } of servers) {
      const failure = await ssh.connect(name);
      if (failure === undefined) return ssh.runOnTerminal(name, command, forceTty);
      console.error(`Cannot connect to ${name}: ${failure}`);
    }
    throw new Error("The command did not run, because no selected server is reachable. Run: ha-cluster verify");
  });
}
