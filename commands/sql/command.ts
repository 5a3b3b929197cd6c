import { Option } from "commander";
import { silenceInterruptMessage } from "../../clients/process/interruption.ts";
import { SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import { openDatabaseTunnel, openSqlClient, type SqlLogin } from "./databaseAccess.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { addStackOptions, createWholeNumberParser, parseSqlName, type StackSelection } from "../shared/options.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";

interface SqlOptions extends StackSelection, SqlLogin {
  tunnel?: boolean;
  port?: number;
}

export const subcommand: Subcommand<SqlOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Open the database's own client on the writer, logged in as the application. A script on standard input stops at its first error.

With --tunnel, forward a port on 127.0.0.1 to the database instead, for a client on your machine. That client must log in with a password.`,
      )
      .argument("[arguments...]", "options for the client, after --")
      .option("--database <name>", "the database", parseSqlName, APP_DATABASE_NAME)
      .option("--user <name>", "log in as this user from `database.users`", parseSqlName)
      .addOption(new Option("--admin", "log in as the database's superuser").conflicts("user"))
      .addOption(new Option("--tunnel", "forward a port until Ctrl-C").conflicts(["database", "user", "admin"]))
      .option(
        "--port <number>",
        "the tunnel's port (default: the engine's usual port plus 10000)",
        createWholeNumberParser(1, 65_535),
      ),
  exitCodes: {
    0: "the client succeeded; its other exit codes are passed on too",
    2: "invalid usage",
    [SSH_FAILURE_EXIT_CODE]: "the stack could not be read, or the connection failed",
  },
  errorExitCode: SSH_FAILURE_EXIT_CODE,
  run: async (options, args) => {
    if (options.port !== undefined && !options.tunnel) throw new UsageError("--port needs --tunnel");
    if (args.length > 0 && options.tunnel) throw new UsageError("--tunnel starts no client, so it takes no arguments");
    if (args.length > 0 && !args[0]!.startsWith("-"))
      throw new UsageError("give SQL on standard input, a database with --database, and the client's options after --");
    const { deployed } = await openDeployedStack(options);
    silenceInterruptMessage();
    return options.tunnel
      ? openDatabaseTunnel(deployed, options.port, console.log)
      : openSqlClient(deployed, options, args);
  },
};
