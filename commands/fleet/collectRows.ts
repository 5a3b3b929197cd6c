import { parseStackLocks } from "../recover/lock.ts";
import type { FleetMember } from "./fleetMember.ts";

/** What a fleet command found or did in one stack. Each command adds its own fields. */
export interface StackOutcome {
  /** One word, such as `healthy` or `locked`. */
  result: string;
  /** If this is false for any stack, the command exits with an error. */
  ok: boolean;
  /** The problems, or the summary of a preview. */
  details: string[];
}

/** An entry of `stacks` in the `--json` output, documented in docs/alerts-and-json.md. */
export type FleetRow<Outcome = StackOutcome> = { stack: string; log: string } & StackOutcome & Partial<Outcome>;

/** Runs a task for up to `parallel` stacks at a time. An error becomes that stack's row. */
export async function collectRows<Outcome extends StackOutcome>(
  members: readonly FleetMember[],
  parallel: number,
  task: (member: FleetMember) => Promise<Outcome>,
): Promise<FleetRow<Outcome>[]> {
  const rows: FleetRow<Outcome>[] = [];
  const queue = members.entries();
  const work = async (): Promise<void> => {
    for (const [index, member] of queue) {
      const outcome = await task(member).catch((error: unknown) => describeFailure((error as Error).message));
      rows[index] = { stack: member.name, ...outcome, log: member.logFile } as FleetRow<Outcome>;
    }
  };
  await Promise.all(members.slice(0, parallel).map(work));
  return rows;
}

function describeFailure(message: string): StackOutcome {
  return findStackLock(message) ?? { result: "failed", ok: false, details: [message] };
}

/** Recognizes Pulumi's error for a locked stack. Its own advice, `pulumi cancel`, can leave untracked servers. */
export function findStackLock(message: string): StackOutcome | undefined {
  const details = parseStackLocks(message).map(
    ({ user, host, since }) =>
      `${user}@${host} has held Pulumi's lock since ${since}. Wait for that run, or use \`ha-cluster recover run\` if it was killed.`,
  );
  return details.length > 0 ? { result: "locked", ok: false, details } : undefined;
}
