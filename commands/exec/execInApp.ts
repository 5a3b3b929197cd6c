import { isatty } from "node:tty";
import { SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import type { AppServerAccess } from "../shared/appServers.ts";
import { getOperatorName } from "../../clients/git.ts";
import { toShellWord } from "../../core/diff/author.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";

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
