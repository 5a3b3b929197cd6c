import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import type { DatabaseEngine } from "../../core/tiers/database/engine.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import type { DeployedMachine } from "../../clients/pulumi/deployed.ts";
import { detectWitnessDaemon } from "../../core/tiers/database/witness.ts";
import { type SshClient, SSH_FAILURE_EXIT_CODE, FIRST_COMMAND, LONG_COMMAND } from "../../clients/ssh/sshClient.ts";
import type { ExecResult } from "../../clients/process/exec.ts";
import { filesOf } from "../../core/state/ServerFiles.ts";

type RecoveryServer = Pick<DeployedMachine, "id" | "name" | "role" | "files" | "server" | "isDedicatedHost" | "runsOn">;

export interface DatabaseRecoveryActions {
  fleet: Pick<SshClient, "run">;
  /** Returns the Nova status of a server, or undefined if the server does not exist. */
  readNovaStatus: (server: string, name: string) => Promise<string | undefined>;
  /** The names or IDs of the servers that the operator declared lost with `--lost`. */
  lostServers: readonly string[];
  log: (text: string) => void;
  confirm: () => Promise<boolean>;
}

/** The Nova statuses in which a server is not running. */
const POWERED_OFF_STATUSES = ["SHUTOFF", "SHELVED", "SHELVED_OFFLOADED"];
const STATUS_DELETED = "gone";

const START_ONE_AT_A_TIME_HINT =
  "start them one at a time, and wait for each to join. Two nodes that cannot reach the recovered node would form their own cluster from their old data";

/** Thrown before a database recovery changes anything, if the operator has to investigate or confirm first. */
export class RecoveryRefusedError extends Error {}

/**
 * Recovers a database cluster that has lost quorum. It continues from the reachable node with the newest data, without
 * the unreachable nodes. Those may still be running, so the cloud or the operator must confirm that each is down.
 *
 * @returns the final message for the operator
 * @throws a {@link RecoveryRefusedError} if recovery is unsafe and nothing was changed, or another error if it failed
 */
export async function recoverDatabase(
  machines: readonly RecoveryServer[],
  actions: DatabaseRecoveryActions,
): Promise<string> {
  const databases = machines.flatMap((machine) => {
    const found = detectDeployedDatabaseEngine(machine.files);
    return found ? { ...machine, address: filesOf(machine).findSetting("NODE")!, engine: found.engine } : [];
  });
  if (databases.length === 0) throw new Error("this stack has no database servers managed by ha-cluster");
  const { quorumRecovery: without } = databases[0]!.engine;
  const script = `${SERVER_SCRIPTS_DIR}/${without.script}`;
  const all = await Promise.all(
    databases
      .toSorted((a, b) => (a.address < b.address ? -1 : 1))
      .map(async (each) => ({
        ...each,
        firstResult: await actions.fleet.run(each.name, `${script} look`, FIRST_COMMAND),
      })),
  );
  const unreachable = all.filter(({ firstResult }) => firstResult.code === SSH_FAILURE_EXIT_CODE);
  const reachable = all.filter((each) => !unreachable.includes(each));
  const statusOutput = ({ firstResult }: (typeof all)[number]): string =>
    (firstResult.code === 0 ? firstResult.stdout : firstResult.stderr).trim();
  for (const each of all)
    actions.log(`${each.name}: ${unreachable.includes(each) ? "unreachable" : statusOutput(each)}`);

  const serving = reachable.find((each) => statusOutput(each) === "serves");
  if (serving) return `${serving.name} accepts writes, so no recovery is needed.`;
  const refuse = (why: string): Error => new RecoveryRefusedError(`Nothing was changed: ${why}`);
  const failedQuery = reachable.find(({ firstResult }) => firstResult.code !== 0);
  if (failedQuery) throw refuse(`${failedQuery.name} is reachable, but cannot report the state of its data`);
  const isNamed = ({ id, name }: RecoveryServer): boolean =>
    actions.lostServers.includes(id) || actions.lostServers.includes(name);
  // Some database engines forbid lost nodes to rejoin with their old state. That also applies to the quorum witness, so
  // connect to the witness to stop it during the recovery.
  const witness = without.lost === "deleted" ? await connectToWitness(machines, actions) : undefined;
  const unreachableWitnesses = witness?.firstResult.code === SSH_FAILURE_EXIT_CODE ? [witness] : [];
  const invalidName = actions.lostServers.find(
    (selector) =>
      ![...unreachable, ...unreachableWitnesses].some(({ id, name }) => selector === id || selector === name),
  );
  if (invalidName !== undefined) throw refuse(`--lost ${invalidName} is not one of the unreachable database servers`);
  const copies = reachable.flatMap((each) => {
    const [has, cluster, ...numbers] = statusOutput(each).split(" ");
    return has === "has" ? { ...each, cluster, numbers: numbers.map(Number) } : [];
  });
  if (copies.length === 0)
    throw refuse("no reachable database server has data. Start one that does, or restore a backup (docs/backups.md).");
  if (new Set(copies.map(({ cluster }) => cluster)).size > 1)
    throw refuse(
      "the database servers hold data from different clusters, and you must choose which to keep (docs/recover-a-database.md)",
    );
  const mostAdvanced = copies.reduce((best, each) =>
    isReplicationPositionAhead(each.numbers, best.numbers) ? each : best,
  );
  const unconfirmed = (all: readonly RecoveryServer[]): RecoveryServer[] => all.filter((each) => !isNamed(each));
  const objection =
    (await checkServersAreDown(unconfirmed(unreachable), mostAdvanced, without.lost, actions)) ??
    (await checkServersAreDown(unconfirmed(unreachableWitnesses), mostAdvanced, "off", actions));
  if (objection !== undefined) throw refuse(objection);

  const lost = unreachable.map(({ name }) => name).join(" and ");
  actions.log(
    `The database will continue from the data on ${mostAdvanced.name}${lost && `, without ${lost}. ${without.dataLossWarning}`}`,
  );
  if (unreachable.length > 1 && without.lost === "off")
    actions.log(`When you bring the lost servers back, ${START_ONE_AT_A_TIME_HINT}.`);
  if (!(await actions.confirm())) throw refuse("the recovery was not confirmed. Add --yes to skip the prompt.");
  const empty = all.filter(({ name }) => !copies.some((each) => each.name === name));
  const reachableWitness = unreachableWitnesses.length === 0 ? witness : undefined;
  const run = ({ name }: RecoveryServer, ...words: string[]) => actions.fleet.run(name, words.join(" "), LONG_COMMAND);
  if (reachableWitness) await run(reachableWitness, "systemctl stop", reachableWitness.unit);
  const { code, stdout, stderr } = await run(mostAdvanced, script, ...empty.map(({ address }) => address));
  if (reachableWitness) await run(reachableWitness, "systemctl start --no-block", reachableWitness.unit);
  if (code !== 0) throw new Error(`${mostAdvanced.name}: ${stdout}${stderr}`.trimEnd());
  return stdout.trimEnd();
}

async function connectToWitness(
  machines: readonly RecoveryServer[],
  { fleet }: DatabaseRecoveryActions,
): Promise<(RecoveryServer & { unit: string; firstResult: ExecResult }) | undefined> {
  for (const machine of machines) {
    const unit = detectWitnessDaemon(filesOf(machine))?.unit;
    if (unit !== undefined)
      return { ...machine, unit, firstResult: await fleet.run(machine.name, "true", FIRST_COMMAND) };
  }
  return undefined;
}

/**
 * Checks with the cloud that the unreachable servers cannot form a second cluster. Returns a message if they might.
 *
 * @param runningServer detects a login to the wrong project, in which every server would appear to be deleted
 */
async function checkServersAreDown(
  unreachable: readonly RecoveryServer[],
  runningServer: RecoveryServer,
  lost: DatabaseEngine["quorumRecovery"]["lost"],
  { readNovaStatus: statusOf }: DatabaseRecoveryActions,
): Promise<string | undefined> {
  if (unreachable.length === 0) return undefined;
  if (runningServer.isDedicatedHost ?? runningServer.runsOn)
    return `${unreachable.map(({ name }) => name).join(" and ")} may only be partitioned and still accept writes, which would cause a split brain. ${lost === "off" ? "Power each off" : "Wipe or disconnect each"}, then name it with --lost.`;
  const queryStatus = async ({ server, name }: RecoveryServer): Promise<string> =>
    server
      ? ((await statusOf(server.id, name).catch((error: unknown) => (error as Error).message)) ?? STATUS_DELETED)
      : "its server is not in the Pulumi state";
  const [runningStatus, ...statuses] = await Promise.all([runningServer, ...unreachable].map(queryStatus));
  if (runningStatus === STATUS_DELETED)
    return `${runningServer.name} is reachable, but OpenStack cannot find it. Log in to this stack's project.`;
  const safeStatuses = [STATUS_DELETED, ...(lost === "off" ? POWERED_OFF_STATUSES : [])];
  const unsafe = unreachable.flatMap(({ name }, offset) =>
    safeStatuses.includes(statuses[offset]!) ? [] : `    ${name}: ${statuses[offset]!}`,
  );
  if (unsafe.length > 0)
    return [
      "an unreachable server may only be partitioned and still accept writes, which would cause a split brain. OpenStack reports:",
      ...unsafe,
      `${lost === "off" ? "Power them off (openstack server stop)" : "Delete them (openstack server delete)"}. If you are sure that they are ${lost}, name each with --lost instead.`,
    ].join("\n");
  if (statuses.filter((each) => each !== STATUS_DELETED).length < 2) return undefined;
  return `${unreachable.map(({ name }) => name).join(" and ")} are off, but together they could form a quorum. Delete one of them, or name each with --lost and later ${START_ONE_AT_A_TIME_HINT}.`;
}

/** Compares two replication positions by the first number in which they differ. */
function isReplicationPositionAhead(position: readonly number[], otherPosition: readonly number[]): boolean {
  const offset = position.findIndex((each, index) => each !== otherPosition[index]);
  return offset >= 0 && position[offset]! > otherPosition[offset]!;
}
