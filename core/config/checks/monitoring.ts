import { MONITORING_PORTS } from "../../tiers/monitoring/monitoring";
import type { Problem } from "../problems";
import type { PartialStackFile } from "../schema/draft";
import { hasKeyAtPath } from "./machineSource";

const formatSecretHint = (key: string): string =>
  `run \`pulumi config set --secret --path ha-cluster:monitoring.alerts.${key}\``;

/** @param raw the configuration as written, which tells a missing key from one that the schema has rejected */
export function* checkMonitoring(
  { monitoring = {}, machines, appServers = {} }: PartialStackFile,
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
}

function* checkReceivers(
  alerts: NonNullable<NonNullable<PartialStackFile["monitoring"]>["alerts"]>,
  isSet: (...path: string[]) => boolean,
): Generator<Problem> {
  const problem = (key: string, cause: string, hint: string): Problem => ({ path: `monitoring.${key}`, cause, hint });
  if (!isSet("email") && !isSet("webhook"))
    yield problem("alerts", "has no receiver for alerts", `add \`email\`, or ${formatSecretHint("webhook")}`);
  for (const key of ["webhook", "heartbeat"] as const) {
    const url = alerts[key];
    if (typeof url === "string" && !(/^https?:\/\/[^\s/]\S*$/.test(url.trim()) && URL.canParse(url)))
      yield problem(`alerts.${key}`, "is not an HTTP or HTTPS URL", formatSecretHint(key));
  }
  const [hasUser, hasPassword] = [isSet("email", "user"), isSet("email", "password")];
  if (alerts.email?.to?.length === 0) yield problem("alerts.email.to", "is empty", "list at least one address");
  if (hasUser && !hasPassword)
    yield problem("alerts.email.password", "is required with `user`", formatSecretHint("email.password"));
  if (hasPassword && !hasUser) yield problem("alerts.email.user", "is required with `password`", "add the SMTP user");
  if (hasUser && alerts.email?.tls === false)
    yield problem("alerts.email.tls", "would send the password unencrypted", "remove `tls: false`, or the login");
}
