import { until } from "../../clients/process/poll.ts";
import type { DeployedMachine } from "../../clients/pulumi/deployed.ts";
import { sortUnique } from "../../core/base/collections.ts";
import { HEARTBEAT_ALERT, MONITORING_PORTS } from "../../core/tiers/monitoring/monitoring.ts";
import {
  buildAmtoolCommand,
  buildGetCommand,
  type MonitoringAccess,
  queryBalancers,
  readJsonResponses,
} from "./monitoringAccess.ts";
import {
  type AlertmanagerSilence,
  type AlertSilence,
  describeMonitoringOutage,
  LIST_SILENCES_COMMAND,
  toAlertSilence,
} from "./readAlerts.ts";

export interface SilenceRequest {
  /** Alerts, servers and datacenters. An alert must match one name of each kind that is given. */
  names: readonly string[];
  /** In Prometheus's notation, such as `2h`. */
  duration: string;
  author: string;
  comment: string;
}

export interface SilenceChange {
  silence: AlertSilence;
  /** The load balancers that don't have the change yet. They get it when they rejoin the others. */
  unconfirmed: string[];
}

interface PrometheusRuleList {
  data: { groups: { rules: { name: string }[] }[] };
}

export async function silenceAlerts(
  access: MonitoringAccess,
  machines: readonly DeployedMachine[],
  { names, duration, author, comment }: SilenceRequest,
): Promise<SilenceChange> {
  const { answers, errors } = await queryBalancers(access, async (balancer) => {
    const [{ data }] = await readJsonResponses<[PrometheusRuleList]>(access, balancer, [
      buildGetCommand(MONITORING_PORTS.prometheus, "/api/v1/rules?type=alert"),
      `${LIST_SILENCES_COMMAND} >/dev/null`,
    ]);
    return { balancer, alertNames: data.groups.flatMap(({ rules }) => rules.map(({ name }) => name)) };
  });
  if (!answers[0]) throw new Error(describeMonitoringOutage(errors));
  const matchers = buildSilenceMatchers(names, answers[0].alertNames, machines);
  const options = [`--duration=${duration}`, `--author=${author}`, `--comment=${comment}`];
  const id = (
    await access.run(answers[0].balancer, buildAmtoolCommand("silence", "add", ...options, ...matchers))
  ).trim();
  return confirmSilence(
    access,
    answers.map(({ balancer }) => balancer),
    id,
    "active",
  );
}

/** Ends the silence whose ID starts with `prefix`. */
export async function expireSilence(access: MonitoringAccess, prefix: string): Promise<SilenceChange> {
  const { answers, errors } = await queryBalancers(access, async (balancer) => ({
    balancer,
    ids: (await listSilences(access, balancer))
      .filter(({ id, status }) => id.startsWith(prefix) && status.state === "active")
      .map(({ id }) => id),
  }));
  if (answers.length === 0) throw new Error(describeMonitoringOutage(errors));
  const [id, other] = new Set(answers.flatMap(({ ids }) => ids));
  if (id === undefined || other !== undefined)
    throw new Error(
      `${id ? "More than one" : "No"} active silence has an ID that starts with "${prefix}". List them with \`ha-cluster alerts\`.`,
    );
  await access.run(answers.find(({ ids }) => ids.length > 0)!.balancer, buildAmtoolCommand("silence", "expire", id));
  return confirmSilence(
    access,
    answers.map(({ balancer }) => balancer),
    id,
    "expired",
  );
}

/** Refuses unknown names, for which Alertmanager would accept a silence that matches nothing. */
function buildSilenceMatchers(
  names: readonly string[],
  alertNames: readonly string[],
  machines: readonly DeployedMachine[],
): string[] {
  const known = {
    alertname: sortUnique(alertNames.filter((name) => name !== HEARTBEAT_ALERT)),
    server: machines.map(({ name }) => name),
    datacenter: sortUnique(machines.flatMap(({ datacenter }) => datacenter ?? [])),
  };
  const wanted = names.map((name) => machines.find(({ id }) => id === name)?.name ?? name);
  const unknown = wanted.find((name) => !Object.values(known).flat().includes(name));
  if (unknown !== undefined)
    throw new Error(`Nothing was silenced, because "${unknown}" is not an alert, server or datacenter of this cluster.
Alerts: ${known.alertname.join(", ")}
Servers: ${known.server.join(", ")}
Datacenters: ${known.datacenter.join(", ")}`);
  const matchers = Object.entries(known).flatMap(([label, values]) => {
    const chosen = values.filter((value) => wanted.includes(value));
    return chosen.length === 0 ? [] : [`${label}${chosen.length > 1 ? "=~" : "="}"${chosen.join("|")}"`];
  });
  // A silenced heartbeat would make the outside service report a total loss.
  return [...matchers, `alertname!="${HEARTBEAT_ALERT}"`];
}

async function listSilences(access: MonitoringAccess, balancer: string): Promise<AlertmanagerSilence[]> {
  return (await readJsonResponses<[AlertmanagerSilence[]]>(access, balancer, [LIST_SILENCES_COMMAND]))[0];
}

/** Waits for the gossip, so that the operator can stop any load balancer as soon as the command returns. */
async function confirmSilence(
  access: MonitoringAccess,
  reachable: string[],
  id: string,
  state: string,
): Promise<SilenceChange> {
  const { answers, errors } = await queryBalancers({ ...access, balancers: reachable }, async (balancer) => ({
    balancer,
    silence: await until(
      `silence ${id} to be ${state} on ${balancer}`,
      async () => (await listSilences(access, balancer)).find((silence) => silence.id === id),
      (silence) => silence?.status.state === state,
      { seconds: 5 },
    ),
  }));
  if (!answers[0]?.silence) throw new Error(describeMonitoringOutage(errors));
  return {
    silence: toAlertSilence(answers[0].silence),
    unconfirmed: access.balancers.filter((name) => !answers.some(({ balancer }) => balancer === name)),
  };
}
