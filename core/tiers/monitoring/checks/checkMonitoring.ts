import { MONITORING_PORTS } from "../monitoring.ts";
import { RECEIVER_NAMES } from "../receivers.ts";
import type { Problem } from "../../../config/problems.ts";
import type { PartialStackFile } from "../../../config/schema/draft.ts";
import { hasKeyAtPath } from "../../../config/checks/machineSource.ts";

const formatSecretHint = (key: string): string =>
  `run \`pulumi config set --secret --path ha-cluster:monitoring.alerts.${key}\``;

/** @param raw the configuration as written, which tells a missing key from one that the schema has rejected */
export function* checkMonitoring(
  { monitoring = {}, machines, appServers = {}, loadBalancers, image = "debian-12" }: PartialStackFile,
  raw: Record<string, unknown>,
): Generator<Problem> {
  const { alerts, exposeServers, from } = monitoring;
  if (!alerts && !exposeServers) return;
  if (machines?.source === "existing") {
    yield {
      path: `monitoring.${alerts ? "alerts" : "exposeServers"}`,
      cause: "is not available on existing hosts, where ha-cluster has no firewall to protect the exporters",
      hint: "remove it, list your own Prometheus in `monitoring.from`, and configure that with `ha-cluster prometheus`",
    };
    return;
  }
  if (exposeServers && from?.length === 0)
    yield {
      path: "monitoring.exposeServers",
      cause: "has no effect, because `monitoring.from` is empty",
      hint: "add the address of your Prometheus to `monitoring.from`",
    };
  for (const [name, group] of Object.entries(appServers))
    if (group?.port === MONITORING_PORTS.node)
      yield {
        path: `appServers.${name}.port`,
        cause: `${group.port} is the port of the node exporter, which \`monitoring\` installs`,
        hint: "choose another port, such as 8080",
      };
  if (alerts) yield* checkReceivers(alerts, (...path) => hasKeyAtPath(raw, ["monitoring", "alerts", ...path]));
  // If the image's name doesn't tell its release, monitoring-push.sh refuses the receiver.
  if (alerts?.teams !== undefined && /debian\D?12|bookworm/i.test(loadBalancers?.image ?? image))
    yield {
      path: "monitoring.alerts.teams",
      cause: "needs Debian 13 on the load balancers, because Debian 12's Alertmanager can't send to Teams",
      hint: "change `loadBalancers.image` first, or use another receiver",
    };
}

function* checkReceivers(
  alerts: NonNullable<NonNullable<PartialStackFile["monitoring"]>["alerts"]>,
  isSet: (...path: string[]) => boolean,
): Generator<Problem> {
  const problem = (key: string, cause: string, hint: string): Problem => ({ path: `monitoring.${key}`, cause, hint });
  if (!RECEIVER_NAMES.some((name) => isSet(name)))
    yield problem("alerts", "has no receiver for alerts", `add one of ${RECEIVER_NAMES.join(", ")} (docs/monitor.md)`);
  for (const name of alerts.criticalOnly ?? [])
    if (name !== undefined && !isSet(name))
      yield problem(
        "alerts.criticalOnly",
        `lists ${name}, which is not set`,
        `set \`${name}\`, or remove it from the list`,
      );
  for (const key of ["webhook", "slack", "discord", "teams", "heartbeat"] as const) {
    const url = alerts[key];
    if (typeof url === "string" && !(/^https?:\/\/[^\s/]\S*$/.test(url.trim()) && URL.canParse(url)))
      yield problem(`alerts.${key}`, "is not an HTTP or HTTPS URL", formatSecretHint(key));
  }
  // Alertmanager treats some of these as templates, so they must not contain braces.
  const tokens: [key: string, value: unknown, pattern: RegExp, what: string][] = [
    ["telegram.token", alerts.telegram?.token, /^\d+:[\w-]+$/, "a bot token, which has the form NUMBER:TEXT"],
    ["pagerduty", alerts.pagerduty, /^\w{32}$/, "an integration key, which has 32 letters and digits"],
    ["pushover.token", alerts.pushover?.token, /^\w{30}$/, "an API token, which has 30 letters and digits"],
    ["pushover.userKey", alerts.pushover?.userKey, /^\w{30}$/, "a user key, which has 30 letters and digits"],
  ];
  for (const [key, value, pattern, what] of tokens)
    if (typeof value === "string" && !pattern.test(value.trim()))
      yield problem(`alerts.${key}`, `is not ${what}`, formatSecretHint(key));
  const chatId = alerts.telegram?.chatId;
  if (chatId !== undefined && !(Number.isSafeInteger(chatId) && chatId !== 0))
    yield problem("alerts.telegram.chatId", `${chatId} is not the ID of a chat`, "write for example `-1001234567890`");
  const [hasUser, hasPassword] = [isSet("email", "user"), isSet("email", "password")];
  if (alerts.email?.to?.length === 0) yield problem("alerts.email.to", "is empty", "list at least one address");
  if (hasUser && !hasPassword)
    yield problem("alerts.email.password", "is required with `user`", formatSecretHint("email.password"));
  if (hasPassword && !hasUser) yield problem("alerts.email.user", "is required with `password`", "add the SMTP user");
  if (hasUser && alerts.email?.tls === false)
    yield problem("alerts.email.tls", "would send the password unencrypted", "remove `tls: false`, or the login");
}
