import { statSync } from "node:fs";
import { resolve } from "node:path";
import { interruptSignal } from "../../clients/process/interruption.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { importFiles } from "./importFiles.ts";
import { addStackOptions } from "../shared/options.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { requireDataProtection } from "../shared/requireDataProtection.ts";
import { type AppServerSelection, selectAppServers } from "../shared/appServers.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";

interface ImportFilesCommandOptions extends AppServerSelection {
  overwrite?: boolean;
}

export const subcommand: Subcommand<ImportFilesCommandOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Copy the contents of a local folder into a shared folder with rsync, while the application runs. Nothing is deleted, and each file appears only when it is complete. Run the command again to continue an interrupted copy.",
      )
      .argument("<source>", "the folder on this machine")
      .argument("<folder>", "a folder in the group's `shared`, or one of its subfolders")
      .option("--group <name>", "the application group, if the stack has several")
      .option("--overwrite", "replace existing files whose size or modification time differs"),
  exitCodes: { 0: "success", 1: "not all files were copied", 2: "invalid usage" },
  errorExitCode: 1,
  run: async (options, [name, folder]) => {
    const source = resolve(name!);
    if (!name || !statSync(source, { throwIfNoEntry: false })?.isDirectory())
      throw new UsageError(
        `"${name!}" is not a folder on this machine. Unpack an archive first, or mount a remote folder with sshfs`,
      );

    const { stack, deployed } = await openDeployedStack(options);
    if (deployed.machines.some(({ role }) => role === "database")) await requireDataProtection(stack, deployed);
    const { servers: group } = selectAppServers(deployed, options);
    const servers = deployed.machines.filter((machine) => group.some((member) => member.name === machine.name));
    await using fleet = openSshToDeployedServers(deployed);
    await importFiles(
      source,
      { fleet, servers, folder: folder! },
      { overwrite: options.overwrite ?? false, print: console.log, signal: interruptSignal },
    );
    return 0;
  },
};
