import * as pulumi from "@pulumi/pulumi";
import type { LockServer } from "../clients/ssh/lock/operationLock.ts";
import { RESTORE_PEERS_HINT, RotationReader, SHOW_ROTATION_COMMAND } from "../clients/ssh/balancers/rotationReader.ts";
import { SshPool } from "../clients/ssh/sshPool.ts";
import type { RestartGuard } from "../components/appServer.ts";
import { RUN_ENV_VARIABLES } from "../core/base/switches.ts";
import { assignDbMigrationServers } from "../core/tiers/app/diff/releases.ts";
import type { Plan } from "../core/plan/plan.ts";
import { reportingRefusal } from "./ending/runEnding.ts";
import type { LoadedStack } from "./loadStack.ts";
import { listLockServers } from "./lockCluster.ts";
import type { RunOptions } from "./options.ts";

/** Makes the server refuse its next push if that would restart the application; see role-app-server.sh. */
const FORBID_RESTART_COMMAND = "sh -c 'mkdir -p /run/ha-cluster && cat >/run/ha-cluster/restart-refusal'";

/**
 * Asks the load balancers which application servers are out of rotation, so that those are updated first. Also adds the
 * guard that keeps the last healthy server of a group running.
 */
export async function protectAppGroups(stack: LoadedStack, options: RunOptions): Promise<[LoadedStack, RunOptions]> {
  const { plan, deployed } = stack;
  const apps = plan.appServers.filter(({ id }) => id in deployed.configs);
  if (options.isReadOnly || apps.length < 2) return [stack, options];
  let servers: LockServer[];
  try {
    servers = listLockServers(stack, options);
  } catch {
    // The next stage reports why the deployed keys cannot be derived.
    return [stack, options];
  }
  const pool = new SshPool(servers);
  const reader = new RotationReader(
    servers.filter(({ role }) => role === "load-balancer").map((each) => () => run(pool, each, SHOW_ROTATION_COMMAND)),
    (text) => void pulumi.log.warn(text),
  );
  const outOfRotation = await reader.listServersOutOfRotation();
  // A server that is off would fail the run before any other has been updated, so it keeps its place.
  const candidates = servers.filter(({ name, role }) => role === "app-server" && outOfRotation.includes(name));
  const { outputs } = await pool.runOnAll("true", "", candidates);
  const unhealthyServers = [...options.unhealthyServers, ...outputs.keys()];

  const servingGroups = apps.filter(({ hostname }) => !outOfRotation.includes(hostname)).map(({ group }) => group);
  const newServers = plan.appServers.filter((node) => !apps.includes(node)).map(({ hostname }) => hostname);
  const restartGuard: RestartGuard = async ({ hostname, group }, step) => {
    const server = servers.find(({ name }) => name === hostname);
    // In a group that was down, the first server to recover must be able to finish its update.
    if (!server || !servingGroups.includes(group)) return;
    const cause = await reader.describeLastHealthyServer(hostname, { newServers });
    if (cause === undefined) return;
    const refusal = `${cause}.\n${RESTORE_PEERS_HINT}\nTo accept the interruption, run: ${RUN_ENV_VARIABLES.restartLastHealthy}=1 pulumi up`;
    if (step === "stop") throw new Error(refusal);
    await run(pool, server, FORBID_RESTART_COMMAND, refusal);
  };
  const reassign = (base: Plan): Plan => assignDbMigrationServers(base, deployed, unhealthyServers);
  return [
    {
      ...stack,
      plan: reassign(plan),
      replan: (allocated) => reassign(stack.replan(allocated)),
      ...(!options.mayRestartLastHealthy && { restartGuard: reportingRefusal(restartGuard) }),
    },
    { ...options, unhealthyServers },
  ];
}

/** Runs a command on a server whose address or keys this run may have changed by now. */
async function run(pool: SshPool, server: LockServer, command: string, input = ""): Promise<string> {
  const { outputs, errors } = await pool.runOnAll(command, input, [server]);
  if (errors.length === 0) return outputs.get(server.name)!;
  const { plannedConnection, ...current } = server;
  if (!plannedConnection) throw new Error(errors.join());
  return run(pool, { ...current, connection: plannedConnection }, command, input);
}
