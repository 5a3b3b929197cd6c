import { dirname } from "node:path";
import type { Fleet } from "../../clients/ssh/fleet";
import { SCRIPTS } from "../../core/base/file";
import { type Check, SERVING } from "../verify/finding";
import type { Deployed } from "../../clients/pulumi/deployed";
import { lookAtAll } from "../verify/gather/machine";
import { judge } from "../verify/verify";
import { type Facts, parseFacts } from "./facts";
import type { Server } from "./order";
import { type Hands, type Health, NOT_BEGUN } from "./rollout";

/**
 * The `ha-cluster verify` checks that must pass on the servers. Files are included because restarted daemons read them.
 */
const WELL: readonly Check[] = [...SERVING, "files", "backends", "disk"];

/** Must exceed the combined time to download packages, drain the server, update it and rejoin a database cluster. */
const RUN_SECONDS = 3600;

const LOOK_SECONDS = 400;

/** The file to which patch.sh writes its exit code. */
const ENDED = "/run/ha-cluster/patch-ended";

/** Creates the actions that patch the stack's servers over SSH. */
export function handsOf(fleet: Fleet, deployed: Deployed, log: (text: string) => void): Hands {
  const script = ({ role }: Server, args: string): string => `${SCRIPTS}/patch.sh ${role} ${args}`;
  return {
    say: log,
    health: () => healthOf(fleet, deployed),
    run: async (server, rebootPolicy) => {
      // Overwrite the exit code of any earlier run, which would be mistaken for this run's result if the connection
      // dropped before patch.sh started. patch.sh removes the file when it starts.
      const markNotStarted = `mkdir -p ${dirname(ENDED)} && echo ${NOT_BEGUN} >${ENDED}`;
      const { code, stderr } = await fleet.run(server.name, markNotStarted, { seconds: 20 });
      if (code !== 0) throw new Error(`patching was not started: ${stderr.trim() || `ssh exited with code ${code}`}`);
      const echo = lines((line) => log(`${server.name}: ${line}`));
      return fleet.run(server.name, script(server, `run ${rebootPolicy}`), { seconds: RUN_SECONDS, echo });
    },
    state: async ({ name }) => {
      const command = `cat /proc/sys/kernel/random/boot_id; cat ${ENDED} 2>/dev/null || :`;
      const { code, stdout } = await fleet.run(name, command, { seconds: 20 });
      const [boot, exitCode] = stdout.trim().split("\n");
      if (code !== 0 || boot === undefined || boot === "") return undefined;
      return { boot, ...(exitCode === undefined ? {} : { ended: Number(exitCode) }) };
    },
    serves: async (server) => {
      const { code, stderr, stdout } = await fleet.run(server.name, script(server, "serves"), { seconds: 30 });
      return code === 0 ? undefined : (stderr + stdout).trim() || `ssh exited with code ${code}`;
    },
  };
}

/** Returns the update status of a server, or an error message if it cannot be determined. */
export async function lookAt(fleet: Fleet, { name, role }: Server): Promise<Facts | string> {
  const { code, stdout, stderr } = await fleet.run(name, `${SCRIPTS}/patch.sh ${role} look`, { seconds: LOOK_SECONDS });
  if (code !== 0) return stderr.trim() || `patch.sh exited with code ${code}`;
  try {
    return parseFacts(stdout);
  } catch (error) {
    return (error as Error).message;
  }
}

async function healthOf(fleet: Fleet, deployed: Deployed): Promise<Health> {
  const observations = await lookAtAll(fleet, deployed.machines);
  const findings = judge(deployed, { ...observations, answers: [], drift: [], ahead: [] }, new Date());
  const masters = observations.looks.filter(({ facts }) =>
    [...facts.marks].some(([mark, state]) => mark.startsWith("group-") && state === "MASTER"),
  );
  const active = masters.length === 1 ? masters[0]!.machine.name : undefined;
  return {
    // Backend warnings count as problems, because a drained server cannot cover for the one being patched.
    problems: findings
      .filter(({ check, severity }) => WELL.includes(check) && (severity !== "warning" || check === "backends"))
      .map(({ where, what, found, expected }) => `${where} ${what}: ${found}; expected: ${expected}`),
    ...(active === undefined ? {} : { active }),
  };
}

/** Returns a function that buffers chunks of text and passes each complete line to the callback. */
function lines(each: (line: string) => void): (text: string) => void {
  let rest = "";
  return (text) => {
    const parts = (rest + text).split("\n");
    rest = parts.pop()!;
    parts.forEach(each);
  };
}
