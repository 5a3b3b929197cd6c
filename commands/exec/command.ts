import { SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import { execInApp } from "./execInApp.ts";
import {
  addDeployKeyOptions,
  type DeployKeySelection,
  execWithDeployKey,
  usesDeployKey,
  withDeployKey,
} from "../deploy/deployKey.ts";
import { addStackOptions } from "../shared/options.ts";
import { readSelectedAppServers } from "../shared/appServers.ts";
import type { Subcommand } from "../subcommand.ts";
import { silenceInterruptMessage } from "../../clients/process/interruption.ts";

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
