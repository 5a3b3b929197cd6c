import { keepProcessAlive, SshPool } from "../../../clients/ssh/sshPool.ts";
import type { Problem } from "../../../core/config/problems.ts";
import { configKeyForHostKey } from "../../../core/hosts/diff/dedicatedHosts.ts";
import type { DedicatedHostsPlan } from "../../../core/plan/plan.ts";
import { EMPTY_HOST_CHECK } from "./emptyHostCheck.ts";
import type { PlannedHostLogin } from "./listHostLogins.ts";
import { type NewHostCheck } from "./newHostCheck.ts";
import { STORAGE_HOST_CHECKS } from "./storageHostChecks.ts";
import { checkPeerReleases, listHostsWithNewPeers } from "./checkPeerReleases.ts";

const NEW_HOST_CHECKS: NewHostCheck[] = [EMPTY_HOST_CHECK, ...STORAGE_HOST_CHECKS];

/** Checks all hosts that ha-cluster has not touched yet, and returns all their problems. Changes nothing. */
export async function inspectNewHosts(
  plan: DedicatedHostsPlan,
  hosts: readonly PlannedHostLogin[],
): Promise<Problem[]> {
  const pool = new SshPool(hosts);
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
  try {
    const [problems, { outputs: releases }] = await Promise.all([
      keepProcessAlive(Promise.all(inspections)),
      pool.runOnAll("cut -d . -f 1 /etc/debian_version", "", listHostsWithNewPeers(hosts)),
    ]);
    return [...problems.flat(), ...checkPeerReleases(hosts, releases)];
  } finally {
    pool.close();
  }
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
