import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { runStepOnAll, type UpgradeNode, type UpgradeNodes, versionOf } from "./upgradeNodes.ts";

export interface UpgradeActions {
  /** The page of the docs that describes the upgrade. */
  guide: string;
  log: (text: string) => void;
  confirm: (warning: string) => Promise<boolean>;
}

const COMMAND = "ha-cluster upgrade-database";

const refuse = (reason: string): Error => new Error(`${reason}\nNothing was changed.`);
const listNames = (nodes: readonly { name: string }[]): string => nodes.map(({ name }) => name).join(" and ");
const describeMissing = ({ missing }: UpgradeNodes): string =>
  missing.map(({ name, error }) => `Cannot query ${name}: ${error}`).join("\n");

/**
 * Copies the data to the server with the newer version, and continues the cluster there. Resumes an interrupted run.
 *
 * @throws with the state of the database and the next step
 */
export async function upgradeDatabase(
  nodes: UpgradeNodes,
  actions: UpgradeActions & { skipTestLoad: boolean },
): Promise<void> {
  const { older, newer, missing } = nodes;
  const { guide, log } = actions;
  if (missing.length > 0)
    throw refuse(`${describeMissing(nodes)}\nThe upgrade needs all database servers. Start them, or add --roll-back.`);
  const target = newer.find(({ flags }) => flags.has("has-data")) ?? newer[0];
  if (!target)
    throw refuse(
      `All database servers run version ${versionOf(older[0]!)}. An upgrade starts by recreating one of them with a newer image (${guide}).`,
    );
  let source = "";
  let pausedAt: number | undefined;
  if (!target.flags.has("has-data")) {
    await checkAndConfirm(older, target, actions);
    log(`stopping ${listNames(older)}. If this command is interrupted, run it again, or add --roll-back`);
    pausedAt = Date.now();
    source = await pauseAndCopy(older, target, log);
  }
  log(`starting version ${versionOf(target)} on ${target.name}`);
  await target.runStep(`start ${source}`).catch((error: unknown) => {
    throw new Error(
      `${(error as Error).message}\nThe database is unavailable. Fix the cause and run ${COMMAND} again, or add --roll-back.`,
    );
  });
  const others = newer.filter((node) => node !== target);
  const pause = pausedAt === undefined ? "" : `, after a pause of ${Math.round((Date.now() - pausedAt) / 1000)} s`;
  log(`Applications can connect again${pause}.`);
  await runStepOnAll(older, "release");
  await runStepOnAll(others, "resume");
  await takeFirstBackup(target, log);
  log(
    `The database runs version ${versionOf(target)} on ${listNames(newer)}. Check your application, then list ${listNames(older)} in \`mayReplace\` and run: pulumi up\nUntil then, you can go back with: ${COMMAND} --roll-back`,
  );
}

async function checkAndConfirm(
  older: readonly UpgradeNode[],
  target: UpgradeNode,
  { skipTestLoad, log, confirm }: UpgradeActions & { skipTestLoad: boolean },
): Promise<void> {
  // Copying the old data again would silently drop what the new version has written.
  if (older.some(({ flags }) => flags.has("superseded")))
    throw refuse(
      `The new version has already run, but ${target.name} no longer has its data. Run: ${COMMAND} --roll-back`,
    );
  const isResumed = older.some(({ flags }) => flags.has("stopped"));
  if (!isResumed) {
    const writer = older.find(({ flags }) => flags.has("writer"))?.flags.get("writer");
    if (writer === undefined || !older.every(({ flags }) => flags.has("healthy")))
      throw refuse(
        `The upgrade needs a healthy database on ${listNames(older)}. To find the cause, run: ha-cluster verify`,
      );
    if (!skipTestLoad) {
      log(`loading a test copy on ${target.name}, while applications keep running`);
      const tested = await awaitUnlessInterrupted(target.runStep(`try ${writer}`)).catch((error: unknown) => {
        throw refuse((error as Error).message);
      });
      log(tested);
    }
  }
  const warning = `Applications cannot use the database while its data is copied to version ${versionOf(target)}. It then runs without failover on ${target.name}, until you recreate ${listNames(older)}.`;
  if (!(await confirm(warning))) throw refuse("The upgrade was not confirmed. Add --yes to skip the prompt.");
  if (!isResumed) await awaitUnlessInterrupted(runStepOnAll(older, "prepare"));
}

/** Returns the address of the server that was copied. After a failure or a signal, it restarts the old version. */
async function pauseAndCopy(
  older: readonly UpgradeNode[],
  target: UpgradeNode,
  log: UpgradeActions["log"],
): Promise<string> {
  try {
    await runStepOnAll(older, "stop");
    const sources = await runStepOnAll(older, "serve");
    const source = sources.find(Boolean);
    if (source === undefined) throw new Error(`The last primary is not among ${listNames(older)}.`);
    log(`copying the data from ${older[sources.indexOf(source)]!.name} to ${target.name}`);
    log((await awaitUnlessInterrupted(target.runStep(`load ${source}`))) || "The earlier copy is still current.");
    return source;
  } catch (error) {
    log("restarting the old version");
    const outcome = await runStepOnAll(older, "resume").then(
      () => "The old version runs again, with all its data.",
      (resumeError: unknown) =>
        `${(resumeError as Error).message}\nThe data is unchanged, but the old version has not fully restarted. Fix the cause, then run: ${COMMAND} --roll-back`,
    );
    throw new Error(`${(error as Error).message}\n${outcome}`, { cause: error });
  }
}

/** A failure is only a warning, because the database already serves. */
async function takeFirstBackup(node: UpgradeNode, log: UpgradeActions["log"]): Promise<void> {
  if (!node.flags.has("backups")) return;
  log(
    await node
      .takeBackup()
      .catch(
        (error: unknown) => `WARNING: ${(error as Error).message}\nFix the cause, then run: ha-cluster backup now`,
      ),
  );
}

/**
 * Returns to the old version and the data that it had when it stopped. Resumes an interrupted run.
 *
 * @param actions.discard accept the loss of what the new version has written
 * @param actions.isDeleted whether the cloud confirms that the server no longer exists
 */
export async function rollBackUpgrade(
  nodes: UpgradeNodes,
  actions: UpgradeActions & { discard: boolean; isDeleted: (name: string) => Promise<boolean> },
): Promise<void> {
  const { older, newer, missing } = nodes;
  const { guide, log, confirm } = actions;
  const withData = newer.filter(({ flags }) => flags.has("has-data"));
  const hasSwitched = withData.length > 0 || older.some(({ flags }) => flags.has("superseded"));
  if (older.length === 0) throw refuse(describeMissing(nodes));
  if (withData.length > 1)
    throw refuse(
      `Cannot roll back, because ${listNames(withData)} already run the new version. Finish the upgrade (${guide}).`,
    );
  // Old servers that are missing stay stopped. But a missing server of the new version could still accept writes.
  for (const { name } of newer.length === 0 || hasSwitched ? missing : [])
    if (!(await actions.isDeleted(name)))
      throw refuse(
        `${describeMissing(nodes)}\n${name} may still accept writes. Start it, or delete it (openstack server delete) if it is lost.`,
      );
  if (!hasSwitched && !older.some(({ flags }) => flags.has("stopped"))) {
    log(`No upgrade has stopped version ${versionOf(older[0]!)}, so there is nothing to roll back.`);
    return;
  }
  const lastPrimary = older.filter(({ flags }) => flags.has("last-primary"));
  if (hasSwitched) {
    if (lastPrimary.length === 0)
      throw refuse(
        `Cannot roll back, because the last primary of the old version is gone. Finish the upgrade (${guide}).`,
      );
    const since = newer.map(({ flags }) => flags.get("since")).find(Boolean) ?? "the upgrade";
    const loss = `Rolling back LOSES EVERY WRITE that the database has accepted since ${since}.`;
    if (!actions.discard) throw refuse(`${loss} To accept that, add --discard.`);
    if (!(await confirm(loss))) throw refuse("The rollback was not confirmed. Add --yes to skip the prompt.");
  }
  for (const output of await runStepOnAll(newer, hasSwitched ? "discard writes" : "discard")) if (output) log(output);
  log(`starting version ${versionOf(older[0]!)} on ${listNames(older)}. If this is interrupted, run the command again`);
  const resume = older.length === 1 ? "resume alone" : "resume";
  await runStepOnAll(lastPrimary, resume);
  await runStepOnAll(older, resume);
  if (hasSwitched) await takeFirstBackup(lastPrimary[0]!, log);
  log(
    `The old version runs again. Repeat the upgrade, or restore the previous \`database.image\` and run: pulumi up${missing.length > 0 ? " --refresh" : ""}`,
  );
}
