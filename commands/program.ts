import { createRequire } from "node:module";
import { extname } from "node:path";
import { Command } from "commander";
import { PACKAGE_VERSION } from "../clients/project.ts";
import { printAndReturnExitCode, runCommand } from "./runCommand.ts";
import { type Subcommand, UsageError } from "./subcommand.ts";

const USAGE_EXIT_CODE = 2;

const requireModule = createRequire(import.meta.filename);

/** The subcommands with their summaries, in the order of the help. Each has a folder here, with a `command.ts`. */
export const SUBCOMMANDS: Record<string, string> = {
  init: "Create a stack for a new cluster, in a new or existing project",
  plan: "Validate a stack file and show what it would change",
  up: "Apply the changes of some application groups, and leave the others pending",
  hosts: "List the dedicated hosts to install, record their keys, or forget dead ones",
  preflight: "Check the hosts or the cloud before the first deployment",
  status: "Show the state of the running cluster on one screen",
  alerts: "List, silence or test alerts",
  verify: "Compare the running cluster with what was deployed",
  history: "List who changed the cluster, and when",
  prometheus: "Print the scrape configuration or the alert rules for your own Prometheus",
  ssh: "Open a shell on a server, or run a command there",
  exec: "Run a command or console in the application's environment",
  logs: "Show or follow the application's logs from all servers of a group",
  server: "Take servers out of rotation, or put them back",
  maintenance: "Show visitors a service's maintenance page, or serve them again",
  deploy: "Deploy a release with a deploy key, without Pulumi",
  rebuild: "Build the running release again, with the current variables",
  release: "List application releases, or switch to another one",
  restart: "Restart the application and its workers, one drained server at a time",
  patch: "Update packages and reboot, one server at a time",
  replace: "Recreate a broken server, or set up a reinstalled host again",
  "upgrade-database": "Move the data to the newer database version of Debian 13",
  backup: "Take, list or test backups",
  restore: "Restore a database or store from a backup",
  import: "Load an SQL dump into the database",
  export: "Write an SQL dump of a database or of a backup",
  sql: "Open the database's client, or a tunnel for your own",
  "import-files": "Copy a local folder into a shared folder",
  recover: "Recover from an interrupted run or a lost database quorum",
  unlock: "Break the lock of an operation that hangs",
  drill: "Cause a failover on purpose and measure it",
  fleet: "Check or change all stacks of the project",
  demo: "Build a demo cluster in a cloud on this machine",
};

/**
 * Builds the `ha-cluster` command.
 *
 * @param namesToLoad the subcommands to load. The others get only their summary, which keeps start-up quick.
 */
export function createProgram(namesToLoad: readonly string[]): Command {
  const program = new Command("ha-cluster")
    .description("Set up and operate highly available keepalived/haproxy clusters. Deploy changes with `pulumi up`.")
    .version(PACKAGE_VERSION, "-V, --version", "show the version")
    .helpOption("-h, --help", "show this help")
    .helpCommand("help [command]", "Show the help of a command")
    .enablePositionalOptions()
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : USAGE_EXIT_CODE));
  for (const [name, summary] of Object.entries(SUBCOMMANDS)) {
    const command = program.command(name).summary(summary);
    if (namesToLoad.includes(name)) registerSubcommand(command, loadSubcommand(name));
  }
  return program.configureHelp({ subcommandTerm: (command) => command.name() });
}

export function loadSubcommand(name: string): Subcommand {
  return (requireModule(`./${name}/command${extname(import.meta.filename)}`) as { subcommand: Subcommand }).subcommand;
}

function registerSubcommand(command: Command, { define, exitCodes, errorExitCode, run }: Subcommand): void {
  const helpHint = `Run \`ha-cluster ${command.name()} --help\` for usage.`;
  const exitCodeLines = Object.entries(exitCodes).map(([code, meaning]) => `  ${code}  ${meaning}`);
  define(command);
  command
    .showHelpAfterError(helpHint)
    .addHelpText("after", ["", "Exit codes:", ...exitCodeLines].join("\n"))
    .action(() =>
      runCommand(async () => {
        try {
          return await run(command.opts<never>(), command.args);
        } catch (error) {
          if (error instanceof UsageError)
            return printAndReturnExitCode(`error: ${error.message}\n${helpHint}`, USAGE_EXIT_CODE);
          throw error;
        }
      }, errorExitCode),
    );
}
