import { Option } from "commander";
import { RUNTIMES } from "../../core/tiers/app/runtimes.ts";
import { deployRelease, requireRsync } from "./deployRelease.ts";
import { DeployStepError } from "./deploySession.ts";
import { createDeployTarget } from "./deployTarget.ts";
import { readLocalImage, readLocalRelease } from "./localRelease.ts";
import { addStackOptions } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { readSelectedAppServers } from "../shared/appServers.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { addDeployKeyOptions, DEFAULT_TARGET_FILE, type DeployKeySelection, withDeployKey } from "./deployKey.ts";

const EXPORT_COMMAND = `ha-cluster deploy --export >${DEFAULT_TARGET_FILE}`;

interface DeployOptions extends DeployKeySelection {
  export?: boolean;
  force?: boolean;
}

export const subcommand: Subcommand<DeployOptions> = {
  define: (command) =>
    addStackOptions(addDeployKeyOptions(command))
      .description(
        `Deploy a release to a group that has \`deployKeys\`. You need one of those keys and the group's target file, but no Pulumi, passphrase or cloud login. The operator creates the file with \`${EXPORT_COMMAND}\`.

The release is built, migrated and rolled out as with \`pulumi up\`. To complete an interrupted run, repeat it.`,
      )
      .argument("[path]", "the application's folder, archive or image (default: the current folder)")
      .addOption(
        new Option("--export", "print the group's target file; needs the stack").conflicts(["target", "key", "force"]),
      )
      .option("--force", "restart even the group's last healthy server, which interrupts the site")
      .option("--group <name>", "the application server group; required with --export if there are several"),
  exitCodes: {
    0: "success",
    1: "a step failed, a server was unreachable, or only one was healthy",
    2: "invalid usage, or the deployment could not start",
  },
  errorExitCode: 2,
  run: async (options, [path]) => {
    if (!options.export) return deploy(options, path ?? ".");
    if (path !== undefined) throw new UsageError(`--export takes no path. Run: ${EXPORT_COMMAND}`);
    const target = createDeployTarget(await readSelectedAppServers(options));
    return printAndReturnExitCode(JSON.stringify(target, undefined, 2), 0);
  },
};

async function deploy(options: DeployOptions, path: string): Promise<number> {
  const { stack, configFile, key, force = false, target = DEFAULT_TARGET_FILE } = options;
  if ((stack ?? configFile) !== undefined)
    throw new UsageError("--stack and --config-file apply only to --export. Choose where to deploy with --target");
  await requireRsync();
  return withDeployKey(options, async (connection) => {
    const { settings, errors } = connection;
    const local = RUNTIMES[settings.runtime]?.runsImages
      ? await readLocalImage(path, connection.servers[0]!, key)
      : await readLocalRelease(path, settings, [target, key ?? []].flat());
    try {
      const release = await deployRelease(connection, local, force);
      if (errors.length === 0)
        return printAndReturnExitCode(`Deployed ${release} in ${process.uptime().toFixed(1)} s`, 0);
      return printAndReturnExitCode(
        `Deployed ${release}, except to these servers:\n${errors.join("\n")}\nThey catch up when they are back.`,
        1,
      );
    } catch (error) {
      if (!(error instanceof DeployStepError)) throw error;
      return printAndReturnExitCode(
        `${error.message}\nThe deployment stopped. Fix the cause and deploy again. To see what each server runs: ha-cluster release`,
        1,
      );
    }
  });
}
