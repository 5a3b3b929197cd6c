import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { MONITORING_PORTS, hasAlerts } from "../../core/tiers/monitoring/monitoring.ts";

/** The load balancers that run Prometheus and Alertmanager. Both listen only on loopback, so requests go over SSH. */
export interface MonitoringAccess {
  balancers: string[];
  /** Runs a script on a load balancer and returns its output. Throws if any of its commands fails. */
  run: (balancer: string, script: string) => Promise<string>;
}

/** Returns undefined if the cluster was deployed without `monitoring.alerts`. */
export function findMonitoring(
  fleet: Pick<SshClient, "run">,
  { machines }: Pick<DeployedCluster, "machines">,
): MonitoringAccess | undefined {
  const balancers = machines.filter(({ files }) => hasAlerts(files)).map(({ name }) => name);
  if (balancers.length === 0) return undefined;
  return {
    balancers,
    async run(balancer, script) {
      const { code, stdout, stderr } = await fleet.run(balancer, `set -e\n${script}`, { seconds: 120 });
      if (code !== 0) throw new Error(`${balancer}: ${stderr.trim().split("\n").at(-1) || `exit code ${code}`}`);
      return stdout;
    },
  };
}

export function buildGetCommand(port: number, path: string, seconds = 5): string {
  return `${SERVER_SCRIPTS_DIR}/ask.sh http 127.0.0.1 ${port} ${quoteForShell(path)} ${seconds}`;
}

export function buildAmtoolCommand(...args: string[]): string {
  return `amtool --alertmanager.url=http://127.0.0.1:${MONITORING_PORTS.alertmanager} ${args.map(quoteForShell).join(" ")}`;
}

/** Runs commands that each print one line of JSON, in a single SSH round trip. */
export async function readJsonResponses<Responses extends unknown[]>(
  access: MonitoringAccess,
  balancer: string,
  commands: readonly string[],
): Promise<Responses> {
  const lines = (await access.run(balancer, commands.join("\necho\n"))).split("\n");
  return lines.filter(Boolean).map((line): unknown => JSON.parse(line)) as Responses;
}

/** Queries all load balancers in parallel, and separates the answers from the errors. */
export async function queryBalancers<Answer>(
  { balancers }: MonitoringAccess,
  query: (balancer: string) => Promise<Answer>,
): Promise<{ answers: Answer[]; errors: string[] }> {
  const results = await Promise.allSettled(balancers.map(query));
  return {
    answers: results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])),
    errors: results.flatMap((result) => (result.status === "rejected" ? [(result.reason as Error).message] : [])),
  };
}
