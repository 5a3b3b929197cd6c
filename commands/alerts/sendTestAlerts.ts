import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import { MONITORING_PORTS, TEST_ALERT } from "../../core/tiers/monitoring/monitoring.ts";
import { INTEGRATIONS, RECEIVER_NAMES } from "../../core/tiers/monitoring/receivers.ts";
import { buildAmtoolCommand, buildGetCommand, type MonitoringAccess, readJsonResponses } from "./monitoringAccess.ts";

export interface TestDelivery {
  balancer: string;
  /** A key of `monitoring.alerts`: a receiver, or `heartbeat` if that is seen to fail; `monitoring` if the test could not run. */
  channel: string;
  error?: string;
}

/** Before it notifies, an Alertmanager waits this long for each peer that is ahead of it (--cluster.peer-timeout). */
const PEER_TIMEOUT_SECONDS = 15;
const DELIVERY_TIMEOUT_SECONDS = 25;
const SHOW_LOG_COMMAND = "journalctl -u prometheus-alertmanager";

/** Sends one alert from each load balancer, because a receiver may accept only some of their addresses. */
export async function sendTestAlerts(access: MonitoringAccess, author: string): Promise<TestDelivery[]> {
  const deliveries = access.balancers.map((balancer) =>
    testBalancer(access, balancer, author).catch((error: unknown) => [
      { balancer, channel: "monitoring", error: (error as Error).message.replace(`${balancer}: `, "") },
    ]),
  );
  return (await Promise.all(deliveries)).flat().map((delivery) => ({
    ...delivery,
    channel: RECEIVER_NAMES.find((name) => INTEGRATIONS[name] === delivery.channel) ?? delivery.channel,
  }));
}

/** Alertmanager has no API for the result of a notification, so this watches its counters. */
async function testBalancer(access: MonitoringAccess, balancer: string, author: string): Promise<TestDelivery[]> {
  const readMetrics = () => access.run(balancer, buildGetCommand(MONITORING_PORTS.alertmanager, "/metrics"));
  const before = await readMetrics();
  const { receiver, channels } = await postTestAlert(access, balancer, author);
  await sleep(1000 * PEER_TIMEOUT_SECONDS * sumMetric(before, "peer_position"));
  const deadline = Date.now() + 1000 * DELIVERY_TIMEOUT_SECONDS;
  let attempts;
  do {
    await sleep(1000);
    const after = await readMetrics();
    attempts = channels.map((channel) => countAttempts(before, after, channel));
  } while (Date.now() < deadline && attempts.some(({ isPending }) => isPending));

  const log = (await access.run(balancer, `${SHOW_LOG_COMMAND} --since=-2min -o cat`)).split("\n").reverse();
  return attempts.flatMap(({ channel, isPending, failed, succeeded }): TestDelivery[] => {
    if (isPending) return [{ balancer, channel, error: `no answer within ${DELIVERY_TIMEOUT_SECONDS} s` }];
    if (failed === 0) return [{ balancer, channel }];
    const lines = log.filter((line) => line.includes(`${channel}[`) && line.includes(" err="));
    const ownLine = lines.find((line) => line.includes(`receiver=${receiver} `) || line.includes(`${receiver}/`));
    // The heartbeat shares the webhook's counters.
    if (!ownLine && lines[0] && succeeded > 0)
      return [
        { balancer, channel },
        { balancer, channel: "heartbeat", error: extractLoggedError(lines[0]) },
      ];
    return [{ balancer, channel, error: ownLine ? extractLoggedError(ownLine) : `rejected; see ${SHOW_LOG_COMMAND}` }];
  });
}

async function postTestAlert(
  access: MonitoringAccess,
  balancer: string,
  author: string,
): Promise<{ receiver: string; channels: string[] }> {
  const [{ data: customers }, { config }] = await readJsonResponses<
    [{ data: string[] }, { config: { original: string } }]
  >(access, balancer, [
    buildGetCommand(MONITORING_PORTS.prometheus, "/api/v1/label/customer/values"),
    buildGetCommand(MONITORING_PORTS.alertmanager, "/api/v2/status"),
  ]);
  const id = randomUUID();
  const summary = `This is a test from ${balancer}, requested by ${author}.`;
  const addAlert = buildAmtoolCommand(
    ...["alert", "add", `alertname=${TEST_ALERT}`, `customer="${customers[0] ?? ""}"`, "severity=warning", `id=${id}`],
    ...[`--annotation=summary=${JSON.stringify(summary)}`, '--annotation=command="ha-cluster alerts"'],
  );
  const [alerts] = await readJsonResponses<[{ receivers: { name: string }[] }[]]>(access, balancer, [
    `${addAlert} --end="$(date -u -d '2 minutes' +%FT%TZ)"`,
    buildGetCommand(MONITORING_PORTS.alertmanager, `/api/v2/alerts?filter=id%3D${id}`),
  ]);
  const receiver = alerts[0]?.receivers[0]?.name ?? "";
  const settings = (parse(config.original) as { receivers: { name: string }[] }).receivers.find(
    ({ name }) => name === receiver,
  );
  const channels = Object.keys(settings ?? {}).flatMap((key) => /^(\w+)_configs$/.exec(key)?.[1] ?? []);
  if (channels.length === 0) throw new Error("monitoring.alerts has no receiver");
  return { receiver, channels };
}

function countAttempts(before: string, after: string, channel: string) {
  const getIncrease = (name: string): number => {
    const prefix = `${name}_total{integration="${channel}"`;
    return sumMetric(after, prefix) - sumMetric(before, prefix);
  };
  // A notification is counted when it starts, and each of its requests when it ends.
  const [started, ended, failed] = [
    getIncrease("notifications"),
    getIncrease("notification_requests"),
    getIncrease("notification_requests_failed"),
  ];
  return { channel, failed, succeeded: ended - failed, isPending: started === 0 || ended < started };
}

function sumMetric(metrics: string, prefix: string): number {
  const lines = metrics.split("\n").filter((line) => line.startsWith(`alertmanager_${prefix}`));
  return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

/** Leaves out URLs, because a webhook's URL is its password. */
function extractLoggedError(line: string): string {
  return line
    .replace(/^.*? err="?|"$/g, "")
    .replace(/\\"/g, '"')
    .replace(/https?:\/\/[^\s"]+/g, "URL")
    .replace(/Post "\S+ /, "")
    .replace(/^\S+ notify retry canceled[^:]*: /, "");
}
