import { byAnyWay, type Reached } from "../operate/anyWay";
import type { Result } from "../operate/exec";
import { type Fleet, SSH_FAILED } from "../operate/fleet";
import { SCRIPTS } from "../base/file";
import { BACKUP_FACTS } from "../tiers/backup/files";
import type { DeployedMachine } from "../operate/state/deployed";
import { OWN } from "../tiers/database/users/users";

/** A server of the databases or of a store, as backup.sh speaks there. */
export interface Node {
  name: string;
  /** What `backup.sh part` says of it: `writer`, `taker`, `shut`; of another database than the application's `shut NAME`. */
  is: string[];
  ask: Reached["run"];
}

export interface Nodes {
  /** Absent for the databases. Each server of a store shuts applications out by itself. */
  store?: string;
  answered: Node[];
  /** Lines that say who didn't, and why. */
  silent: string[];
}

export type Server = Pick<DeployedMachine, "name" | "role" | "files">;

const factsOf = ({ files }: Server) => files.find(({ path }) => path === BACKUP_FACTS);

export const hasBackups = (server: Server): boolean => factsOf(server) !== undefined;

/** Their names, sorted. */
export function storesWithBackups(machines: readonly Server[]): string[] {
  const facts = machines.filter(({ role }) => role === "store").map((each) => factsOf(each)?.text ?? "");
  return [...new Set(facts.flatMap((text) => /^ENGINE=(.+)$/m.exec(text)?.[1] ?? []))].sort();
}

/**
 * Asks every database, or every server of that store, for its part, by way of another load balancer where its own is away.
 *
 * @throws where the cluster has no backups
 */
export async function nodesOf(fleet: Pick<Fleet, "run">, machines: readonly Server[], store?: string): Promise<Nodes> {
  const servers = machines.filter((each) => factsOf(each) && storesWithBackups([each])[0] === store);
  if (servers.length === 0 && store !== undefined)
    throw new Error(`this cluster has no backups of ${store}: write \`stores.${store}.backup: true\`, then pulumi up`);
  if (servers.length === 0)
    throw new Error("this cluster has no backups: write `backup` in the stack file (docs/backups.md), then pulumi up");
  const nodes = await queryNodes(fleet, machines, servers, `${SCRIPTS}/backup.sh`);
  return { ...(store !== undefined && { store }), ...nodes };
}

/** Queries the role of each of `servers`. @param script the command line of backup.sh, up to its subcommand */
export async function queryNodes(
  fleet: Pick<Fleet, "run">,
  machines: readonly Server[],
  servers: readonly Server[],
  script: string,
): Promise<Nodes> {
  const reach = async (name: string): Promise<Node | string> => {
    const { first, run } = await byAnyWay(fleet, machines, name, `${script} part`);
    if (first.code !== 0) return `${name} could not be asked: ${first.stderr.trim()}`;
    return { name, is: first.stdout.split("\n"), ask: (words, streams) => run(`${script} ${words}`, streams) };
  };
  const all = await Promise.all(servers.map(({ name }) => reach(name)));
  return {
    answered: all.filter((each) => typeof each !== "string"),
    silent: all.filter((each) => typeof each === "string"),
  };
}

/** The same nodes, which speak of that database as they do of the application's. */
export function about(database: string, nodes: Nodes): Nodes {
  if (database === OWN) return nodes;
  const answered = nodes.answered.map(({ name, is, ask }): Node => ({
    name,
    is: is.filter((each) => each !== "shut").map((each) => (each === `shut ${database}` ? "shut" : each)),
    ask: (words, streams) => ask(`--database ${database} ${words}`, streams),
  }));
  return { ...nodes, answered };
}

/** The node with that part. @throws where there is none */
export function the(part: "writer" | "taker", { answered, silent, store }: Nodes): Node {
  const node = answered.find(({ is }) => is.includes(part));
  if (node) return node;
  const lacking = part === "writer" ? "takes writes" : "has its turn with backups";
  throw new Error(
    [
      `no ${store === undefined ? "database" : `server of ${store}`} that answers ${lacking}: npm run verify says what to mend first`,
      ...silent,
    ].join("\n"),
  );
}

/** @returns what it printed @throws its own words */
export async function must(node: Node, words: string): Promise<string> {
  const result = await node.ask(words);
  if (result.code === 0) return result.stdout.trimEnd();
  throw new Error(whyOf(node, result));
}

export function whyOf({ name }: Node, { code, stdout, stderr }: Result): string {
  const lost =
    code === SSH_FAILED ? `\nThe connection to ${name} is lost; what was begun there goes on by itself.` : "";
  return `${stdout}${stderr}`.trimEnd() + lost;
}
