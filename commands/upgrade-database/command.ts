import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { Nova } from "../../clients/openstack/nova.ts";
import { openCloudSessionForStack } from "../../clients/openstack/session.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { rollBackUpgrade, type UpgradeActions, upgradeDatabase } from "./upgradeDatabase.ts";
import { queryUpgradeNodes } from "./upgradeNodes.ts";
import { confirm } from "../shared/confirm.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";
import { addStackOptions, type StackSelection, yesOption } from "../shared/options.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";

interface UpgradeDatabaseOptions extends StackSelection {
  skipTestLoad?: boolean;
  rollBack?: boolean;
  discard?: boolean;
  yes?: boolean;
}

export const subcommand: Subcommand<UpgradeDatabaseOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Copy the data to a database server that you have recreated with Debian 13, and continue on its newer version.

Applications are locked out for one dump and load; see docs/upgrade.md. After an interruption, run the command again.`,
      )
      .option("--skip-test-load", "don't try the copy before the pause")
      .option("--roll-back", "return to the old version")
      .option("--discard", "with --roll-back: accept the loss of everything that the new version has written")
      .addOption(yesOption()),
  exitCodes: { 0: "success", 1: "not finished; the message describes the state of the database", 2: "invalid usage" },
  errorExitCode: 1,
  run: async (options) => {
    const { skipTestLoad = false, rollBack = false, discard = false, yes = false } = options;
    if (discard && !rollBack) throw new UsageError("--discard applies only to --roll-back");
    const { stack, deployed } = await openDeployedStack(options);
    const servers = deployed.machines.filter(({ role }) => role === "database");
    if (servers.some(({ isDedicatedHost, runsOn }) => isDedicatedHost ?? runsOn))
      throw new Error(
        "Cannot upgrade the database: its hosts must all run one Debian release. Build a new cluster, and import the data (docs/import.md).",
      );
    const found = detectDeployedDatabaseEngine(servers.flatMap(({ files }) => files));
    if (!found) throw new Error("This stack has no database servers.");
    const upgrade = found.engine.supportedDebianUpgrade;
    if (!upgrade?.needsCopy)
      throw new Error(`${found.engine.title} needs no copy. To upgrade it, recreate its servers (docs/upgrade.md).`);
    const actions: UpgradeActions = {
      guide: upgrade.guide,
      log: (text) => console.log(text),
      confirm: async (warning) => {
        console.log(`Stack ${stack.options.name}: ${warning}`);
        return yes || confirm();
      },
    };
    const isDeleted = async (name: string): Promise<boolean> => {
      if (!servers.some(({ isCloudServer }) => isCloudServer)) return false;
      const nova = new Nova(await openCloudSessionForStack(stack, deployed));
      const statuses = await Promise.all(
        servers.map(async (each) => each.server && nova.findServerStatus(each.server.id, each.name)),
      );
      // After a login to the wrong project, every server would appear to be deleted.
      return statuses.some(Boolean) && statuses[servers.findIndex((each) => each.name === name)] === undefined;
    };
    await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
    return await withOperationLock(stack, deployed, ["upgrade-database", rollBack && "--roll-back"], async () => {
      const names = servers.map(({ name }) => name);
      const nodes = await awaitUnlessInterrupted(queryUpgradeNodes(fleet, names, found.name));
      if (rollBack) await rollBackUpgrade(nodes, { ...actions, discard, isDeleted });
      else await upgradeDatabase(nodes, { ...actions, skipTestLoad });
      return 0;
    });
  },
};
