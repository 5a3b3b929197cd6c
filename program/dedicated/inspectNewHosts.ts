import { keepProcessAlive, SshPool } from "../../clients/ssh/sshPool";
import type { Problem } from "../../core/config/problems";
import { configKeyForHostKey } from "../../core/diff/dedicatedHosts";
import type { DedicatedHostsPlan } from "../../core/plan/plan";
import { EMPTY_HOST_CHECK } from "./emptyHostCheck";
import type { HostLogin } from "./listHostLogins";
import { type NewHostCheck } from "./newHostCheck";
import { STORAGE_HOST_CHECKS } from "./storageHostChecks";

const NEW_HOST_CHECKS: NewHostCheck[] = [EMPTY_HOST_CHECK, ...STORAGE_HOST_CHECKS];

/** Checks all hosts that ha-cluster has not touched yet, and returns all their problems. Changes nothing. */
export async function inspectNewHosts(plan: DedicatedHostsPlan, hosts: readonly HostLogin[]): Promise<Problem[]> {
  const pool = new SshPool(hosts);
  const inspect = async ({ node, connection }: HostLogin): Promise<Problem[]> => {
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
    return (await keepProcessAlive(Promise.all(inspections))).flat();
  } finally {
    pool.close();
  }
}

function describeFailedLogin({ name, node, connection: { user, host } }: HostLogin, { message }: Error): Problem {
  return {
    path: configKeyForHostKey(node.id),
    cause: `${name} cannot be checked as ${user}@${host}: ${message}`,
    hint: `check that the host runs, has the address and the key that \`ha-cluster hosts list\` shows, and lets ${user} run sudo without a password. If it has a new host key, run \`ha-cluster hosts trust\``,
  };
}
