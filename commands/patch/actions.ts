import { dirname } from "node:path";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { type VerifyCheck, AVAILABILITY_CHECKS } from "../verify/finding.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import { inspectServers } from "../verify/gather/machine.ts";
import { summarizeStorageCluster } from "../verify/storageCluster.ts";
import { evaluateObservations } from "../verify/verify.ts";
import { type ServerUpdateStatus, parseServerUpdateStatus } from "./facts.ts";
import type { PatchTarget } from "./order.ts";
import type { RestartActions } from "./restartRounds.ts";
import { type ClusterHealthDuringPatch, EXIT_NOT_STARTED } from "./rollout.ts";
import { isMaster } from "../verify/checks/vrrp.ts";

/**
 * The `ha-cluster verify` checks that must pass before a server is patched. The `files` check is included because
 * restarted daemons reread their configuration files.
 */
const REQUIRED_VERIFY_CHECKS: readonly VerifyCheck[] = [...AVAILABILITY_CHECKS, "files", "backends", "disk"];

/** The time limit for patching one server: downloading, draining, updating and rejoining a database cluster. */
const PATCH_TIMEOUT_SECONDS = 3600;

const INSPECT_TIMEOUT_SECONDS = 400;

/** The file to which patch.sh writes its exit code. */
const PATCH_EXIT_CODE_FILE = "/run/ha-cluster/patch-ended";

/** Creates the actions that patch the stack's servers over SSH. */
export function createPatchActions(
  fleet: SshClient,
  deployed: DeployedCluster,
  log: (text: string) => void,
): RestartActions {
  const script = ({ role }: PatchTarget, args: string): string => `${SERVER_SCRIPTS_DIR}/patch.sh ${role} ${args}`;
  return {
    log,
    queryClusterHealth: () => checkClusterHealthForPatching(fleet, deployed),
    queryUpdateStatus: (server) => queryServerUpdateStatus(fleet, server, "cached"),
    run: async (server, rebootPolicy) => {
      // Overwrite the exit code of any earlier run, which would be mistaken for this run's result if the connection
      // dropped before patch.sh started. patch.sh removes the file when it starts.
      const markNotStarted = `mkdir -p ${dirname(PATCH_EXIT_CODE_FILE)} && echo ${EXIT_NOT_STARTED} >${PATCH_EXIT_CODE_FILE}`;
      const { code, stderr } = await fleet.run(server.name, markNotStarted, { seconds: 20 });
      if (code !== 0) throw new Error(`patching was not started: ${stderr.trim() || `ssh exited with code ${code}`}`);
      const echo = createLineBuffer((line) => log(`${server.name}: ${line}`));
      return fleet.run(server.name, script(server, `run ${rebootPolicy}`), { seconds: PATCH_TIMEOUT_SECONDS, echo });
    },
    readBootIdAndExitCode: async ({ name }) => {
      const command = `cat /proc/sys/kernel/random/boot_id; cat ${PATCH_EXIT_CODE_FILE} 2>/dev/null || :`;
      const { code, stdout } = await fleet.run(name, command, { seconds: 20 });
      const [boot, exitCode] = stdout.trim().split("\n");
      if (code !== 0 || boot === undefined || boot === "") return undefined;
      return { boot, ...(exitCode === undefined ? {} : { ended: Number(exitCode) }) };
    },
    findHealthProblem: async (server) => {
      const { code, stderr, stdout } = await fleet.run(server.name, script(server, "serves"), { seconds: 120 });
      return code === 0 ? undefined : (stderr + stdout).trim() || `ssh exited with code ${code}`;
    },
  };
}

/** Returns the update status of a server, or an error message if it cannot be determined. */
export async function queryServerUpdateStatus(
  fleet: SshClient,
  { name, role }: PatchTarget,
  lists: "" | "cached" = "",
): Promise<ServerUpdateStatus | string> {
  const { code, stdout, stderr } = await fleet.run(
    name,
    `${SERVER_SCRIPTS_DIR}/patch.sh ${role} look ${lists}`.trim(),
    {
      seconds: INSPECT_TIMEOUT_SECONDS,
    },
  );
  if (code !== 0) return stderr.trim() || `patch.sh exited with code ${code}`;
  try {
    return parseServerUpdateStatus(stdout);
  } catch (error) {
    return (error as Error).message;
  }
}

async function checkClusterHealthForPatching(
  fleet: SshClient,
  deployed: DeployedCluster,
): Promise<ClusterHealthDuringPatch> {
  const observations = await inspectServers(fleet, deployed.machines);
  const findings = evaluateObservations(
    deployed,
    { ...observations, urlProbes: [], drift: [], pendingSteps: [] },
    new Date(),
  );
  const masters = observations.inspections.filter(isMaster);
  const active = masters.length === 1 ? masters[0]!.machine.name : undefined;
  const [storagePrimary] = summarizeStorageCluster(deployed.machines, observations.inspections).primaries;
  return {
    // Warnings about HAProxy backends block patching too, because a drained server cannot cover for the one being
    // patched.
    problems: findings
      .filter(
        ({ check, severity }) =>
          REQUIRED_VERIFY_CHECKS.includes(check) && (severity !== "warning" || check === "backends"),
      )
      .map(({ where, what, found, expected }) => `${where} ${what}: ${found}; expected: ${expected}`),
    ...(active === undefined ? {} : { active }),
    ...(storagePrimary !== undefined && { storagePrimary }),
  };
}

/** Returns a function that buffers chunks of text and passes each complete line to the callback. */
function createLineBuffer(each: (line: string) => void): (text: string) => void {
  let rest = "";
  return (text) => {
    const parts = (rest + text).split("\n");
    rest = parts.pop()!;
    parts.forEach(each);
  };
}
