import { byAnyWay, type Reached } from "../../clients/ssh/anyJumpHost";
import type { Result } from "../../clients/exec";
import { type Fleet, SSH_FAILED } from "../../clients/ssh/fleet";
import { SCRIPTS } from "../../core/base/file";
import { BACKUP_FACTS } from "../../core/tiers/backup/files";
import type { DeployedMachine } from "../../clients/pulumi/deployed";
import { OWN } from "../../core/tiers/database/users/users";

/** A database or store server on which backup.sh can be run. */
export interface Node {
  name: string;
  /**
   * The flags printed by `backup.sh part`: `writer`, `taker` (takes the backups) and `shut` (applications are locked
   * out). For an additional database, the last one is `shut NAME`.
   */
  is: string[];
  ask: Reached["run"];
}

export interface Nodes {
  /** The name of the store, or absent for the databases. Each server of a store locks out applications separately. */
  store?: string;
  answered: Node[];
  /** One error message for each server that could not be queried. */
  silent: string[];
}

export type Server = Pick<DeployedMachine, "name" | "role" | "files">;

const factsOf = ({ files }: Server) => files.find(({ path }) => path === BACKUP_FACTS);

export const hasBackups = (server: Server): boolean => factsOf(server) !== undefined;

/** Returns the sorted names of the stores that have backups enabled. */
export function storesWithBackups(machines: readonly Server[]): string[] {
  const facts = machines.filter(({ role }) => role === "store").map((each) => factsOf(each)?.text ?? "");
  return [...new Set(facts.flatMap((text) => /^ENGINE=(.+)$/m.exec(text)?.[1] ?? []))].sort();
}

/**
 * Queries the backup role of every database server, or of every server of `store`. If a server's usual jump host is
 * down, another load balancer is used.
 *
 * @throws if backups are not configured
 */
export async function nodesOf(fleet: Pick<Fleet, "run">, machines: readonly Server[], store?: string): Promise<Nodes> {
  const servers = machines.filter((each) => factsOf(each) && storesWithBackups([each])[0] === store);
  if (servers.length === 0 && store !== undefined)
    throw new Error(
      `This cluster has no backups of ${store}. Set \`stores.${store}.backup: true\`, then run: pulumi up`,
    );
  if (servers.length === 0)
    throw new Error(
      "This cluster has no backups. Add `backup` to the stack file (docs/backups.md), then run: pulumi up",
    );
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
  const queryNode = async (name: string): Promise<Node | string> => {
    const { first, run } = await byAnyWay(fleet, machines, name, `${script} part`);
    if (first.code !== 0) return `Cannot query ${name}: ${first.stderr.trim()}`;
    return { name, is: first.stdout.split("\n"), ask: (args, streams) => run(`${script} ${args}`, streams) };
  };
  const all = await Promise.all(servers.map(({ name }) => queryNode(name)));
  return {
    answered: all.filter((each) => typeof each !== "string"),
    silent: all.filter((each) => typeof each === "string"),
  };
}

/** Returns the same nodes with their flags and commands scoped to `database` instead of the default database. */
export function about(database: string, nodes: Nodes): Nodes {
  if (database === OWN) return nodes;
  const answered = nodes.answered.map(({ name, is, ask }): Node => ({
    name,
    is: is.filter((each) => each !== "shut").map((each) => (each === `shut ${database}` ? "shut" : each)),
    ask: (args, streams) => ask(`--database ${database} ${args}`, streams),
  }));
  return { ...nodes, answered };
}

/** Returns the reachable node with the given role, or throws if there is none. */
export function the(role: "writer" | "taker", { answered, silent, store }: Nodes): Node {
  const node = answered.find(({ is }) => is.includes(role));
  if (node) return node;
  const duty = role === "writer" ? "accepts writes" : "is assigned to take backups";
  throw new Error(
    [
      `No reachable ${store ?? "database"} server ${duty}. For causes and fixes, run: ha-cluster verify`,
      ...silent,
    ].join("\n"),
  );
}

/** Runs backup.sh on a node and returns its output. Throws with the script's output if it fails. */
export async function must(node: Node, args: string): Promise<string> {
  const result = await node.ask(args);
  if (result.code === 0) return result.stdout.trimEnd();
  throw new Error(whyOf(node, result));
}

export function whyOf({ name }: Node, { code, stdout, stderr }: Result): string {
  const connectionNote =
    code === SSH_FAILED
      ? `\nThe connection to ${name} was lost. Any operation already started there keeps running.`
      : "";
  return `${stdout}${stderr}`.trimEnd() + connectionNote;
}
