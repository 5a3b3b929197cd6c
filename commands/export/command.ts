import { lstatSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Option } from "commander";
import {
  awaitUnlessInterrupted,
  interruptSignal,
  silenceInterruptMessage,
} from "../../clients/process/interruption.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { errorMessage } from "../../core/base/format.ts";
import { type ExportSelection, planExport, writeDumpToFile, writeDumpToStream } from "./exportDump.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { addStackOptions, parseSqlName, type StackSelection } from "../shared/options.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";

export const subcommand: Subcommand<StackSelection & ExportSelection> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Write a consistent SQL dump of a database or of a backup. The file is readable only by you, and appears only when it is complete.",
      )
      .argument("<file>", "the file to write, which is compressed if its name ends in .gz; - for standard output")
      .option("--database <name>", "the database (default: app, or that of the backup)", parseSqlName)
      .option("--from <id>", "export this backup from `ha-cluster backup list`, instead of the live data")
      .option("--table <name>", "export only this table; can be repeated", appendName)
      .addOption(new Option("--writer", "read from the writer instead of a replica").conflicts("from")),
  exitCodes: { 0: "success", 1: "the export failed; no file was written", 2: "invalid usage" },
  errorExitCode: 1,
  run: async (options, [name]) => {
    if (options.table?.some((table) => !/^.+$/.test(table))) throw new UsageError("--table needs the name of a table");
    const file = name === "-" ? undefined : resolveOutputFile(name!);
    const { deployed } = await openDeployedStack(options);
    silenceInterruptMessage();
    await using fleet = openSshToDeployedServers(deployed, { isPatient: true });
    const { description, read } = await awaitUnlessInterrupted(planExport(fleet, deployed.machines, options));
    console.error(`Exporting ${description}`);
    const dump = read(interruptSignal);
    try {
      await (file ? writeDumpToFile(dump, file) : writeDumpToStream(dump, process.stdout));
    } catch (cause) {
      interruptSignal.throwIfAborted();
      const outcome = file ? `${file} was not written` : "The output is incomplete";
      throw new Error(`The export stopped: ${errorMessage(cause)}. ${outcome}.`, { cause });
    }
    if (file) console.error(`Wrote ${file} (${Math.ceil(statSync(file).size / 1024).toLocaleString("en")} KiB)`);
    return 0;
  },
};

function appendName(name: string, names: string[] = []): string[] {
  return [...names, name];
}

function resolveOutputFile(name: string): string {
  const file = resolve(name);
  if (/\.(bz2|xz|zst|zip|tar|tgz)$/.test(file))
    throw new UsageError(`export compresses only with gzip. Use a name that ends in .gz, or give - and use a pipe`);
  if (!statSync(dirname(file), { throwIfNoEntry: false })?.isDirectory())
    throw new UsageError(`the folder ${dirname(file)} does not exist`);
  // The finished dump is renamed, which would replace a device, pipe or link.
  if (lstatSync(file, { throwIfNoEntry: false })?.isFile() === false)
    throw new UsageError(`${name} is not a regular file. Give the name of a file, or - for standard output`);
  return file;
}
