import { byAnyWay, type Reached } from "../operate/anyWay";
import { type Fleet, SSH_FAILED } from "../operate/fleet";
import { SCRIPTS } from "../base/file";
import type { Engine } from "../tiers/database/engine";
import { deployedEngine } from "../tiers/database/engines";
import type { DeployedMachine } from "../operate/state/deployed";
import { deployedWitness } from "../tiers/database/witness";

type Machine = Pick<DeployedMachine, "id" | "name" | "role" | "files" | "server">;

export interface Hands {
  fleet: Pick<Fleet, "run">;
  /** Nova's, of a server by its id and its name; nothing where it says that there is none. */
  statusOf: (server: string, name: string) => Promise<string | undefined>;
  /** Names or ids of those that the operator vouches for. */
  named: readonly string[];
  say: (text: string) => void;
  agreed: () => Promise<boolean>;
}

/** Of Nova's statuses those in which nothing runs. */
const OFF = ["SHUTOFF", "SHELVED", "SHELVED_OFFLOADED"];
const GONE = "gone";

const ONE_AT_A_TIME =
  "start them one at a time, each when the one before has joined: two that don't reach this one would go on by themselves, with what they had";

/** Somebody has to look first. */
export class Undecided extends Error {}

/**
 * Has databases of which none may write go on with the one that has the most, without those that don't answer. Silence isn't death: of each of
 * these the cloud has to say that it is off, or the operator.
 *
 * @returns its last words
 * @throws an {@link Undecided} that says why nothing was changed, and what to do; another error where it could not be done
 */
export async function recoverDatabase(machines: readonly Machine[], hands: Hands): Promise<string> {
  const databases = machines.flatMap((machine) => {
    const found = deployedEngine(machine.files);
    return found ? { ...machine, address: /^NODE=(.*)$/m.exec(found.facts.text)![1]!, engine: found.engine } : [];
  });
  if (databases.length === 0) throw new Error("this stack has no databases of ours");
  const { without } = databases[0]!.engine;
  const script = `${SCRIPTS}/${without.script}`;
  const all = await Promise.all(
    databases
      .toSorted((a, b) => (a.address < b.address ? -1 : 1))
      .map(async (each) => ({ ...each, ...(await byAnyWay(hands.fleet, machines, each.name, `${script} look`)) })),
  );
  const silent = all.filter(({ first }) => first.code === SSH_FAILED);
  const heard = all.filter((each) => !silent.includes(each));
  const said = ({ first }: (typeof all)[number]): string => (first.code === 0 ? first.stdout : first.stderr).trim();
  for (const each of all) hands.say(`${each.name}: ${silent.includes(each) ? "does not answer" : said(each)}`);

  const serving = heard.find((each) => said(each) === "serves");
  if (serving) return `${serving.name} accepts writes, so no recovery is needed.`;
  const refuse = (why: string): Error => new Undecided(`nothing was changed: ${why}`);
  const unsure = heard.find(({ first }) => first.code !== 0);
  if (unsure) throw refuse(`${unsure.name} answers, and can't say what it has`);
  const isNamed = ({ id, name }: Machine): boolean => hands.named.includes(id) || hands.named.includes(name);
  // Where the lost must never come back, neither must a witness with what it remembers.
  const witness = without.lost === "deleted" ? await witnessOf(machines, hands) : undefined;
  const unheard = witness?.first.code === SSH_FAILED ? [witness] : [];
  const wrong = hands.named.find(
    (word) => ![...silent, ...unheard].some(({ id, name }) => word === id || word === name),
  );
  if (wrong !== undefined) throw refuse(`--lost ${wrong} is none of the databases that do not answer`);
  const copies = heard.flatMap((each) => {
    const [has, cluster, ...numbers] = said(each).split(" ");
    return has === "has" ? { ...each, cluster, numbers: numbers.map(Number) } : [];
  });
  if (copies.length === 0) throw refuse("no database that answers has data: bring one back, or see docs/backups.md");
  if (new Set(copies.map(({ cluster }) => cluster)).size > 1)
    throw refuse(
      'they have data of two clusters, of which you alone know the right one: docs/recover-a-database.md, "No database runs"',
    );
  const most = copies.reduce((best, each) => (isMore(each.numbers, best.numbers) ? each : best));
  const unnamed = (all: readonly Machine[]): Machine[] => all.filter((each) => !isNamed(each));
  const doubt =
    (await doubtOf(unnamed(silent), most, without.lost, hands)) ??
    (await doubtOf(unnamed(unheard), most, "off", hands));
  if (doubt !== undefined) throw refuse(doubt);

  const lost = silent.map(({ name }) => name).join(" and ");
  hands.say(`The databases go on with what ${most.name} has${lost && `, without ${lost}. ${without.costs}`}`);
  if (silent.length > 1 && without.lost === "off") hands.say(`Later ${ONE_AT_A_TIME}.`);
  if (!(await hands.agreed())) throw refuse("--yes does not ask");
  const empty = all.filter(({ name }) => !copies.some((each) => each.name === name));
  const told = unheard.length === 0 ? witness : undefined;
  await told?.run(`systemctl stop ${told.unit}`);
  const { code, stdout, stderr } = await most.run([script, ...empty.map(({ address }) => address)].join(" "));
  await told?.run(`systemctl start --no-block ${told.unit}`);
  if (code !== 0) throw new Error(`${most.name}: ${stdout}${stderr}`.trimEnd());
  return stdout.trimEnd();
}

async function witnessOf(
  machines: readonly Machine[],
  { fleet }: Hands,
): Promise<(Machine & Reached & { unit: string }) | undefined> {
  for (const machine of machines) {
    const unit = deployedWitness(machine.files)?.unit;
    if (unit !== undefined) return { ...machine, unit, ...(await byAnyWay(fleet, machines, machine.name, "true")) };
  }
  return undefined;
}

/**
 * Why the cloud's word on these servers is not enough.
 *
 * @param known one that runs: whoever is logged in to another project is told of every server that there is none
 */
async function doubtOf(
  silent: readonly Machine[],
  known: Machine,
  lost: Engine["without"]["lost"],
  { statusOf }: Hands,
): Promise<string | undefined> {
  if (silent.length === 0) return undefined;
  const ask = async ({ server, name }: Machine): Promise<string> =>
    server
      ? ((await statusOf(server.id, name).catch((error: unknown) => (error as Error).message)) ?? GONE)
      : "the state knows no server of it";
  const [own, ...statuses] = await Promise.all([known, ...silent].map(ask));
  if (own === GONE) return `the cloud does not know ${known.name}, which answers: log in to this stack's project`;
  const fits = [GONE, ...(lost === "off" ? OFF : [])];
  const doubts = silent.flatMap(({ name }, at) =>
    fits.includes(statuses[at]!) ? [] : `    ${name}: ${statuses[at]!}`,
  );
  if (doubts.length > 0)
    return [
      "whoever is only cut off may go on too, and there would be two truths. Of these the cloud says:",
      ...doubts,
      `${lost === "off" ? "Switch them off (openstack server stop)" : "Delete them (openstack server delete)"}; or, where you know that they are ${lost}, name each by --lost`,
    ].join("\n");
  if (statuses.filter((each) => each !== GONE).length < 2) return undefined;
  return `${silent.map(({ name }) => name).join(" and ")} are off, and together a majority. Delete one of them; or name each by --lost, and later ${ONE_AT_A_TIME}`;
}

/** By the first number in which they differ. */
function isMore(these: readonly number[], those: readonly number[]): boolean {
  const at = these.findIndex((each, index) => each !== those[index]);
  return at >= 0 && these[at]! > those[at]!;
}
