import { setTimeout as sleep } from "node:timers/promises";
import type { Fleet } from "../../../clients/ssh/fleet.ts";
import { SSH_FAILURE_EXIT_CODE } from "../../../clients/ssh/sshClient.ts";
import { type Fault, type FaultContext, type RevertFault, type FaultTimes, STORAGE_RESET_SECONDS } from "./fault.ts";
import {
  FAULT_DIRECTORY,
  FAULT_ERASED_TOKEN,
  renderFaultSetupScript,
  renderFaultStartScript,
  renderFaultStopScript,
  type FaultScripts,
} from "./unit.ts";

/** The delay between scheduling a fault and its simultaneous start on all servers. */
const START_DELAY_SECONDS = 2.5;

interface ScriptedFaultDefinition {
  name: string;
  description: string;
  kind: Fault["kind"];
  recovery?: Fault["recovery"];
  affectsOnlyPages?: true;
  listAffectedServers: (context: FaultContext) => string[];
  /** Returns the shell scripts that inject and revert the fault, for each affected server. */
  scripts: (context: FaultContext) => Promise<Map<string, FaultScripts>> | Map<string, FaultScripts>;
}

/** Defines a fault that each affected server injects and reverts by itself, through a systemd unit. */
export function defineScriptedFault({ scripts, ...fault }: ScriptedFaultDefinition): Fault {
  return {
    ...fault,
    async inject(context: FaultContext, seconds: number): Promise<RevertFault> {
      const scriptsByServer = await scripts(context);
      const { fleet } = context;
      const machines = [...scriptsByServer.keys()];
      let scheduled: FaultTimes | undefined;
      let reverted: Promise<FaultTimes> | undefined;
      const revert = () => (reverted ??= revertFault(fleet, machines, Date.now() / 1000 + seconds + 60, scheduled));
      try {
        // Installing the fault's scripts can take seconds, so choose the fault's start time afterwards. The fault must
        // be scheduled on all servers before that time, because the fault on one server can block SSH access to the
        // next.
        await settleAllOrThrow(
          [...scriptsByServer].map(([machine, each]) =>
            fleet.runOrThrow(machine, renderFaultSetupScript(each, seconds)),
          ),
        );
        const at = Date.now() / 1000 + START_DELAY_SECONDS;
        await settleAllOrThrow(machines.map((machine) => scheduleFault(fleet, machine, at)));
        scheduled = { startedAt: at * 1000, healed: (at + seconds) * 1000 };
      } catch (error) {
        await revert().catch(() => undefined);
        throw error;
      }
      return revert;
    },
  };
}

async function scheduleFault(fleet: Fleet, machine: string, at: number): Promise<void> {
  const { code, stderr } = await fleet.run(machine, renderFaultStartScript(at), { seconds: 20 });
  // The injected fault may already have cut the SSH connection. revertFault() later checks that the fault started.
  if (code === 0 || (code === SSH_FAILURE_EXIT_CODE && Date.now() / 1000 >= at)) return;
  throw new Error(`the fault could not be started on ${machine}: ${stderr.trim()}`);
}

/**
 * Like `Promise.all`, but waits for every step before rejecting. A pending step could otherwise start the fault after
 * it was reverted.
 */
async function settleAllOrThrow(steps: Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(steps);
  await Promise.all(steps);
}

/** Maps each server's name to the same pair of scripts that inject and revert a fault. */
export function assignScriptsToServers(machines: readonly string[], scripts: FaultScripts): Map<string, FaultScripts> {
  return new Map(machines.map((machine) => [machine, scripts]));
}

/** Reverts the fault on each server as soon as it is reachable, and returns the start and end times recorded there. */
async function revertFault(
  fleet: Fleet,
  machines: readonly string[],
  deadline: number,
  scheduled?: FaultTimes,
): Promise<FaultTimes> {
  const all = await Promise.all(machines.map((machine) => revertFaultOnServer(fleet, machine, deadline, scheduled)));
  const times = all.filter((each) => each !== undefined);
  if (times.length < all.length) {
    const missing = machines.filter((_, index) => all[index] === undefined);
    throw new Error(
      `the fault never started on ${missing.join(", ")}. To see why, run there: journalctl -u ha-cluster-fault`,
    );
  }
  return {
    startedAt: Math.min(...times.map(({ startedAt }) => startedAt)),
    healed: Math.max(...times.map(({ healed }) => healed)),
  };
}

async function revertFaultOnServer(
  fleet: Fleet,
  machine: string,
  deadline: number,
  scheduled?: FaultTimes,
): Promise<FaultTimes | undefined> {
  // A storage server that loses quorum resets itself, which removes the injected fault and its start and end times.
  const mayReset = scheduled !== undefined && fleet.listServers("storage").includes(machine);
  for (;;) {
    const { code, stdout, stderr } = await fleet.run(machine, renderFaultStopScript(), { seconds: 15 });
    if (code === 0) {
      if (mayReset && stdout.trim() === FAULT_ERASED_TOKEN) return scheduled;
      const [began, healed] = stdout.trim().split(/\s+/).map(Number);
      return Number.isFinite(began) && Number.isFinite(healed) ? { startedAt: began!, healed: healed! } : undefined;
    }
    if (Date.now() / 1000 > deadline + (mayReset ? STORAGE_RESET_SECONDS : 0))
      throw new Error(
        `Cannot reach ${machine} to revert the fault: ${stderr.trim()}. The fault should have expired by itself; see ${FAULT_DIRECTORY} on that server.`,
      );
    await sleep(300);
  }
}
