import { keepProcessAlive, SshPool } from "../../../clients/ssh/sshPool.ts";
import type { Problem } from "../../../core/config/problems.ts";
import { configKeyForImage } from "../../../core/diff/checks/machines.ts";
import { configKeyForHostKey } from "../../../core/hosts/diff/dedicatedHosts.ts";
import type { DedicatedHostsPlan } from "../../../core/plan/plan.ts";
import type { DeployedServer } from "../../../core/state/deployed.ts";
import type { HostLogin, PlannedHostLogin } from "./listHostLogins.ts";
import { EMPTY_HOST_CHECK, type NewHostCheck, STORAGE_HOST_CHECKS } from "./newHostChecks.ts";

const NEW_HOST_CHECKS: NewHostCheck[] = [EMPTY_HOST_CHECK, ...STORAGE_HOST_CHECKS];

/** Checks all hosts that ha-cluster has not touched yet, and returns all their problems. Changes nothing. */
export async function inspectNewHosts(
  plan: DedicatedHostsPlan,
  hosts: readonly PlannedHostLogin[],
): Promise<Problem[]> {
  using pool = new SshPool(hosts);
  const inspect = async ({ node, connection }: PlannedHostLogin): Promise<Problem[]> => {
    const problems: Problem[] = [];
    for (const { buildScript, judge } of NEW_HOST_CHECKS) {
      const script = buildScript(node, plan);
      if (script !== undefined) problems.push(...judge(await pool.run(connection, "sh -s", script), node, plan));
    }
    return problems;
  };
  const inspections = hosts
    .filter(({ isUntouched }) => isUntouched)
    .map((host) => inspect(host).catch((error: unknown) => describeFailedLogin(host, error as Error)));
  const [problems, { outputs: releases }] = await Promise.all([
    keepProcessAlive(Promise.all(inspections)),
    pool.runOnAll("cut -d . -f 1 /etc/debian_version", "", listHostsWithNewPeers(hosts)),
  ]);
  return [...problems.flat(), ...checkPeerReleases(hosts, releases)];
}

function describeFailedLogin(
  { name, node, connection: { user, host } }: PlannedHostLogin,
  { message }: Error,
): Problem {
  return {
    path: configKeyForHostKey(node.id),
    cause: `${name} cannot be checked as ${user}@${host}: ${message}`,
    hint: `check that the host runs, has the address and the key that \`ha-cluster hosts list\` shows, and lets ${user} run sudo without a password. If it has a new host key, run \`ha-cluster hosts trust\``,
  };
}

type Host = Pick<PlannedHostLogin, "name" | "node" | "isUntouched">;

/** Selects the hosts that hold data or vote on it, and that a new host joins. */
export function listHostsWithNewPeers<T extends Host>(hosts: readonly T[]): T[] {
  return hosts.filter((host) => hosts.some((each) => each.isUntouched && arePeers(each, host)));
}

/**
 * Refuses a new host whose Debian release differs from that of its peers. It could not exchange data with them, or
 * would start an upgrade that cannot be undone.
 *
 * @param releases by host name, for the hosts that answered
 */
export function checkPeerReleases(hosts: readonly Host[], releases: ReadonlyMap<string, string>): Problem[] {
  const known = hosts.filter(({ name }) => releases.has(name));
  return known.flatMap((host) => {
    const peers = known.filter((each) => arePeers(each, host));
    const model = peers.find(({ isUntouched }) => !isUntouched) ?? peers[0];
    const [found, wanted] = [host, model].map((each) => each && releases.get(each.name)!.trim());
    if (!host.isUntouched || !model || found === wanted) return [];
    return {
      path: configKeyForHostKey(host.node.id),
      cause: `${host.name} runs Debian ${found!}, but ${model.name}, with which it shares its data, runs ${wanted!}`,
      hint: "install the same release on both",
    };
  });
}

function arePeers({ node }: Host, other: Host): boolean {
  const sharesData = !["load-balancer", "app-server", "host"].includes(node.role);
  return sharesData && configKeyForImage(node) === configKeyForImage(other.node);
}

/** Returns those of the hosts `ids` that still accept their login. */
export async function findRunningHosts(hosts: readonly HostLogin[], ids: readonly string[]): Promise<HostLogin[]> {
  using pool = new SshPool(hosts);
  const asked = hosts.filter(({ id }) => ids.includes(id));
  const { outputs } = await pool.runOnAll("true", "", asked);
  return asked.filter(({ name }) => outputs.has(name));
}

/** A removed host must either be released or be gone. Otherwise it could come back with its secrets and the VIPs. */
export function checkDepartingHosts(
  leaving: readonly DeployedServer[],
  running: readonly Pick<HostLogin, "id">[],
): Problem[] {
  return leaving.flatMap(({ id, hostname, release }) => {
    const isRunning = running.some((each) => each.id === id);
    const path = `(${id})`;
    if (release === "due" && !isRunning)
      return {
        path,
        cause: `was removed from the stack file, but ${hostname} does not answer, so its daemons cannot be disabled`,
        hint: `start it. If it is wiped or disconnected for good, run \`ha-cluster hosts forget ${id}\``,
      };
    if (release === "skipped" && isRunning)
      return {
        path,
        cause: `was confirmed as wiped or disconnected, but ${hostname} is running`,
        hint: "wipe or disconnect it. To release it instead, put it back into the stack file for one `pulumi up`",
      };
    return [];
  });
}
