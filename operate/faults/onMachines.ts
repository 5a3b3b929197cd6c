import { type Fleet, SSH_FAILED } from "../fleet";
import type { Fault, Field, Heal, Moments } from "./fault";
import { HOME, prepareScript, startScript, stopScript, type Scripts } from "./unit";

/** Seconds from asking until the fault begins, on all machines at once. */
const LEAD = 2.5;

interface Definition {
  name: string;
  does: string;
  kind: Fault["kind"];
  hits: (field: Field) => string[];
  /** What makes and what undoes it, in shell, for each machine that is hit. */
  scripts: (field: Field) => Promise<Map<string, Scripts>> | Map<string, Scripts>;
}

/** A fault that the machines make themselves, and end themselves. */
export function onMachines({ scripts, ...fault }: Definition): Fault {
  return {
    ...fault,
    async inject(field: Field, seconds: number): Promise<Heal> {
      const plan = await scripts(field);
      const { fleet } = field;
      const machines = [...plan.keys()];
      const heal = once(() => undo(fleet, machines, Date.now() / 1000 + seconds + 60));
      try {
        // It takes a busy machine seconds, so the moment is chosen afterwards: one machine's fault cuts the way to the next.
        await allEnded([...plan].map(([machine, each]) => fleet.must(machine, prepareScript(each, seconds))));
        const at = Date.now() / 1000 + LEAD;
        await allEnded(machines.map((machine) => start(fleet, machine, at)));
      } catch (error) {
        await heal().catch(() => undefined);
        throw error;
      }
      return heal;
    },
  };
}

async function start(fleet: Fleet, machine: string, at: number): Promise<void> {
  const { code, stderr } = await fleet.run(machine, startScript(at), { seconds: 20 });
  // The fault itself may have swallowed the answer. Whether it began is read on the machine in the end.
  if (code === 0 || (code === SSH_FAILED && Date.now() / 1000 >= at)) return;
  throw new Error(`the fault could not be started on ${machine}: ${stderr.trim()}`);
}

/** Fails only when all have ended: what is still on its way would begin after it was put back. */
async function allEnded(steps: Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(steps);
  await Promise.all(steps);
}

/** The same for every machine that is hit. */
export function same(machines: readonly string[], scripts: Scripts): Map<string, Scripts> {
  return new Map(machines.map((machine) => [machine, scripts]));
}

/** Ends it on each machine as soon as that can be reached, and reads there when it began and ended. */
async function undo(fleet: Fleet, machines: readonly string[], deadline: number): Promise<Moments> {
  const all = await Promise.all(machines.map((machine) => undoOn(fleet, machine, deadline)));
  const moments = all.filter((each) => each !== undefined);
  if (moments.length < all.length) {
    const missing = machines.filter((_, index) => all[index] === undefined);
    throw new Error(`the fault never began on ${missing.join(", ")}: see journalctl -u ha-cluster-fault there`);
  }
  return {
    began: Math.min(...moments.map(({ began }) => began)),
    healed: Math.max(...moments.map(({ healed }) => healed)),
  };
}

async function undoOn(fleet: Fleet, machine: string, deadline: number): Promise<Moments | undefined> {
  for (;;) {
    const { code, stdout, stderr } = await fleet.run(machine, stopScript(), { seconds: 15 });
    if (code === 0) {
      const [began, healed] = stdout.trim().split(/\s+/).map(Number);
      return Number.isFinite(began) && Number.isFinite(healed) ? { began: began!, healed: healed! } : undefined;
    }
    if (Date.now() / 1000 > deadline)
      throw new Error(
        `${machine} can't be reached to end the fault, which should have ended by itself (${HOME}): ${stderr.trim()}`,
      );
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
}

function once<T>(action: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= action());
}
