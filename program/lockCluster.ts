import * as pulumi from "@pulumi/pulumi";
import { ClusterLockedError, type LockServer, OperationLock } from "../clients/ssh/lock/operationLock.ts";
import { formatShortCommit } from "../core/diff/author.ts";
import { listServers } from "../core/plan/plan.ts";
import { DerivedSecrets } from "../core/secrets/derive.ts";
import { DEPLOY_SETTINGS_FILE } from "../core/tiers/app/deployKeys.ts";
import type { DeploymentHistoryCheck } from "./checks/runHistory.ts";
import { leaveRun, listFailedServers } from "./ending/runEnding.ts";
import type { LoadedStack } from "./loadStack.ts";
import type { RunOptions } from "./options.ts";
import type { RecordedSshConnection } from "../core/state/inventory.ts";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../core/state/login.ts";
import { getHostConnection } from "./hosts/existing.ts";

/**
 * Takes the operation lock while the checks run, and holds it until the program exits, which is after the last step.
 * The lock is not a resource, because that would show as a change in every preview.
 */
export async function lockCluster<Checked extends { history: DeploymentHistoryCheck }>(
  stack: LoadedStack,
  options: RunOptions,
  checks: Promise<Checked>,
): Promise<Checked> {
  if (options.isReadOnly || options.isLockHeld) return checks;
  let servers: LockServer[];
  try {
    servers = listLockServers(stack, options);
  } catch (error) {
    // The deployed keys cannot be derived from a wrong root secret, which the checks explain better.
    await checks;
    throw error;
  }
  if (servers.length === 0) return checks;
  const lock = new OperationLock(servers, {
    stack: stack.name,
    command: "up",
    warn: (text) => void pulumi.log.warn(text),
    onLost: (message) => void leaveRun(pulumi.log.error(message)).finally(() => process.exit(1)),
  });
  try {
    const [diff] = await Promise.all([checks, lock.acquire()]);
    lock.start(formatShortCommit(diff.history.author) ?? "");
    // failUnfinishedRun.ts has set the exit code if a step failed or the engine died.
    process.once(
      "exit",
      () => void (process.exitCode ? lock.finish("failed", false, listFailedServers()) : lock.finish("ok", true)),
    );
    return diff;
  } catch (error) {
    lock.close();
    throw error instanceof ClusterLockedError ? new pulumi.RunError(error.message) : error;
  }
}

/** Lists the deployed servers, with their logins. */
export function listLockServers(stack: LoadedStack, options: RunOptions): LockServer[] {
  return stack.plan.source === "existing" ? listExistingHosts(stack) : listCloudServers(stack, options);
}

function listExistingHosts({ plan, secrets, deployed }: LoadedStack): LockServer[] {
  return listServers(plan)
    .filter(({ id }) => id in deployed.configs)
    .map((node) => {
      const connection = getHostConnection(node, secrets);
      return { name: node.hostname, role: node.role, connection, isOptional: node.role !== "load-balancer" };
    });
}

/** Every command locks the load balancers, except that a deploy key can reach only its group's servers. */
export function listCloudServers(
  { plan, secrets, deployed }: Pick<LoadedStack, "plan" | "secrets" | "deployed">,
  { lostServers }: Pick<RunOptions, "lostServers">,
): LockServer[] {
  const keys = DerivedSecrets.of(secrets, plan);
  const connectTo = (id: string, host: string, login = formatSshUserAndKeyVersions(plan)): RecordedSshConnection => {
    const { user, sshKey, hostKeys } = parseSshUserAndKeyVersions(login);
    return { host, user, hostKey: keys.hostKey(id, hostKeys).publicKey, privateKey: keys.clientKey(sshKey).pkcs8 };
  };
  const servers = deployed.servers.filter(
    ({ id, pushed, release }) => pushed && release !== "skipped" && !lostServers.includes(id),
  );
  const balancers = servers.flatMap(({ id, hostname: name, role, sshAddress, user }) => {
    if (role !== "load-balancer" || sshAddress === undefined) return [];
    const planned = plan.external.routed ? undefined : plan.loadBalancers.find((node) => node.id === id);
    const plannedConnection = connectTo(id, planned?.external.ipv4 ?? sshAddress);
    return [{ name, role, connection: connectTo(id, sshAddress, user), plannedConnection }];
  });
  const [jump] = balancers;
  const others = servers.flatMap(({ id, hostname: name, role, addresses, sshAddress, user }): LockServer | [] => {
    if (role === "host" && sshAddress !== undefined)
      return { name, role, connection: connectTo(id, sshAddress, user), isOptional: true };
    const [address] = addresses.internal ?? [];
    if (role === "load-balancer" || address === undefined || !jump) return [];
    return {
      name,
      role,
      connection: { ...connectTo(id, address, user), proxy: jump.connection },
      plannedConnection: { ...connectTo(id, address), proxy: jump.plannedConnection },
      isOptional: !deployed.configs[id]?.has(DEPLOY_SETTINGS_FILE),
    };
  });
  return [...balancers, ...others];
}
