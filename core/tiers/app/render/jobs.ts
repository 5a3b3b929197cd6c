import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { parseCronSchedule } from "../../../base/cron.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { quoteSystemdArgument } from "../../../base/shell.ts";
import { METRICS_PORT } from "../../balancer/plan/haproxy.ts";
import type { Plan } from "../../../plan/plan.ts";
import type { AppServer } from "../../../plan/servers.ts";
import type { DatabaseCluster } from "../../database/cluster.ts";
import { canWriteOnBothSides } from "../../database/witness.ts";
import { HAPROXY_AGENT_PORT } from "../agent.ts";
import { getAppRuntime } from "../runtimes.ts";
import { APP_RESOURCE_LIMITS } from "./environment.ts";
import { renderWorkerElectionUnits } from "./workers.ts";

/** Renders the units of the scheduled jobs and of the workers' elections, and the settings that they share. */
export function renderJobFiles(plan: Plan, node: AppServer): ConfigFile[] {
  const units = Object.entries(node.jobs ?? {}).flatMap(([name, { schedule, command }]) => [
    file(`/etc/systemd/system/app-job-${name}.timer`, renderJobTimer(name, schedule)),
    file(`/etc/systemd/system/app-job-${name}.service`, renderJobService(name, command)),
  ]);
  units.push(...renderWorkerElectionUnits(node));
  return units.length === 0 ? [] : [...units, file("/etc/ha-cluster/job-settings", renderJobSettings(plan, node))];
}

function renderJobTimer(name: string, schedule: string): string {
  const parsed = parseCronSchedule(schedule);
  if ("problem" in parsed) throw new Error(`the schedule of job ${name} ${parsed.problem}`);
  return `[Unit]
Description=Schedule of job ${name}

[Timer]
${parsed.calendars.map((calendar) => `OnCalendar=${calendar}\n`).join("")}AccuracySec=1

[Install]
WantedBy=timers.target
`;
}

function renderJobService(name: string, command: string): string {
  return `[Unit]
Description=Election and supervision of job ${name}
After=network-online.target app-agent.service

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/run-job.sh ${name} ${quoteSystemdArgument(command)}
RuntimeDirectory=app-jobs/${name}
# Omit systemd's start and stop messages, which would also appear on the servers that do not run the job.
LogLevelMax=notice
SyslogLevel=notice
`;
}

/**
 * Each `PROPERTY` line is a systemd directive for the transient unit that runs a job's command. Each `NAME_` line gives
 * the name under which the load balancers know a server.
 */
function renderJobSettings({ loadBalancers, appServers, database }: Plan, node: AppServer): string {
  const members = appServers.filter(({ group }) => group === node.group);
  const balancers = loadBalancers.map(({ internal }) => `${internal}:${METRICS_PORT}`).sort();
  return [
    `AGENT_PORT=${HAPROXY_AGENT_PORT}\n`,
    `BALANCERS=${balancers.join(" ")}\n`,
    database && !node.host ? renderTieBreakerSettings(database) : "",
    ...members.map(({ internal, hostname }) => `NAME_${internal}=${hostname}\n`),
    (renderSystemdSandbox(getAppRuntime(node).sandboxOverrides) + APP_RESOURCE_LIMITS).replaceAll(
      /^.+/gm,
      "PROPERTY=$&",
    ),
  ].join("");
}

/** See has_election_majority in job-election.sh. */
function renderTieBreakerSettings(database: DatabaseCluster): string {
  if (!database.witness) return "";
  const endpoints = canWriteOnBothSides(database)
    ? database.nodes.map(({ address }) => `${address}:${database.statusPort}`)
    : [];
  return `WITNESS=${database.witness.address}\nLEADER_ENDPOINTS=${endpoints.join(" ")}\n`;
}
