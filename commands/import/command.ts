import { basename, resolve } from "node:path";
import { findImportTarget, importDump, unblockApplicationsAfterImport } from "./importDump.ts";
import { checkDumpFile } from "./readDump.ts";
import { interruptSignal, awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import { confirm } from "../shared/confirm.ts";
import { addStackOptions, type StackSelection, yesOption } from "../shared/options.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { requireDataProtection } from "../shared/requireDataProtection.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";

interface ImportCommandOptions extends StackSelection {
  database: string;
  replace?: boolean;
  skipEndCheck?: boolean;
  reopen?: boolean;
  yes?: boolean;
}

export const subcommand: Subcommand<ImportCommandOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Load an SQL dump into the cluster's database. The dump is adapted to the cluster and tried in a scratch instance first. If it fails, the database keeps its previous data.",
      )
      .argument("[file]", "the dump, which may be compressed, or in a zip or tar archive")
      .option("--database <name>", "the target database", APP_DATABASE_NAME)
      .option("--replace", "overwrite a database that is not empty")
      .option("--skip-end-check", "accept a dump that lacks the dump program's closing comment")
      .option("--reopen", "after an interrupted import, go back to the previous data and let applications connect")
      .addOption(yesOption()),
  exitCodes: { 0: "success", 1: "not imported; the message describes the state of the database", 2: "invalid usage" },
  errorExitCode: 1,
  run: async (options, [name]) => {
    const { database, replace = false, skipEndCheck = false, reopen = false, yes = false } = options;
    if (reopen === (name !== undefined)) throw new UsageError("give either a dump file or --reopen");
    if (!/^\w+$/.test(database)) throw new UsageError(`--database ${database} is not a valid database name`);
    const file = name === undefined ? undefined : resolve(name);
    if (file !== undefined) checkDumpFile(file);

    const { stack, deployed } = await openDeployedStack(options);
    if (file !== undefined) await requireDataProtection(stack, deployed);
    await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
    return await withOperationLock(
      stack,
      deployed,
      ["import", file ? basename(file) : "--reopen", `--database ${database}`],
      async () => {
        const target = await awaitUnlessInterrupted(findImportTarget(fleet, deployed.machines, database));
        if (file === undefined) return printAndReturnExitCode(await unblockApplicationsAfterImport(target), 0);
        await importDump(file, target, {
          replace,
          skipEndCheck,
          print: (text) => console.log(text),
          confirm: async (warning) => {
            console.log(`Stack ${stack.options.name}: ${warning}`);
            return yes || confirm();
          },
          signal: interruptSignal,
        });
        return 0;
      },
    );
  },
};
