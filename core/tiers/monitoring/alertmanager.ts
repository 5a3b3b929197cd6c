import { type ConfigFile, file, secretFile } from "../../base/file";
import { type AlertReceivers, HEARTBEAT_ALERT, MONITORING_DIR, TEST_ALERT } from "./monitoring";

export const ALERTMANAGER_CONFIG_FILE = "/etc/ha-cluster/secrets/alertmanager.json";

const IMPLICIT_TLS_PORT = 465;

export const EMAIL_TEMPLATE_FILE = file(
  `${MONITORING_DIR}/email.tmpl`,
  `{{ define "first" }}{{ with index . 0 }}{{ .Labels.alertname }}{{ with .Labels.server }} on {{ . }}{{ end }}{{ end }}
{{- with slice . 1 }} and {{ len . }} more{{ end }}{{ end }}

{{ define "subject" }}[{{ .CommonLabels.customer }}]
{{- with .Alerts.Firing }} FIRING: {{ template "first" . }}{{ end }}
{{- with .Alerts.Resolved }} RESOLVED: {{ template "first" . }}{{ end }}{{ end }}

{{ define "body" }}{{ range .Alerts.Firing -}}
FIRING: {{ .Labels.alertname }} ({{ .Labels.severity }}) since {{ .StartsAt.UTC.Format "2006-01-02 15:04" }} UTC
{{ .Annotations.summary }}
Run: {{ .Annotations.command }}

{{ end }}{{ range .Alerts.Resolved -}}
RESOLVED: {{ .Labels.alertname }} at {{ .EndsAt.UTC.Format "2006-01-02 15:04" }} UTC
{{ .Annotations.summary }}

{{ end }}{{ end }}
`,
);

/**
 * Renders Alertmanager's configuration. All of it is secret, because version 0.25 can't read a URL from a file. It is
 * JSON without spaces, because a push masks every word of a secret file in its output.
 */
export function renderAlertmanagerConfig({ email, webhook, heartbeat }: AlertReceivers): ConfigFile {
  const config = {
    templates: [EMAIL_TEMPLATE_FILE.path],
    route: {
      receiver: "operators",
      // One message lists everything that is wrong with the cluster.
      group_by: ["customer"],
      group_wait: "30s",
      // Prometheus repeats resolved alerts every 90 s at most. With a shorter interval, they would be sent repeatedly.
      group_interval: "2m",
      repeat_interval: "12h",
      routes: [
        { matchers: [`alertname=${TEST_ALERT}`], group_by: ["..."], group_wait: "0s" },
        {
          matchers: [`alertname=${HEARTBEAT_ALERT}`],
          receiver: "heartbeat",
          group_interval: "1m",
          repeat_interval: "1m",
        },
      ],
    },
    receivers: [
      {
        name: "operators",
        email_configs: email ? [buildEmailConfig(email)] : [],
        webhook_configs: webhook ? [{ url: webhook, send_resolved: true }] : [],
      },
      { name: "heartbeat", webhook_configs: heartbeat ? [{ url: heartbeat, send_resolved: false }] : [] },
    ],
  };
  return secretFile(ALERTMANAGER_CONFIG_FILE, `${JSON.stringify(config)}\n`);
}

function buildEmailConfig({ to, from, host, port, tls, user, password }: NonNullable<AlertReceivers["email"]>): object {
  return {
    to: to.join(),
    from,
    hello: from.split("@")[1],
    smarthost: `${host}:${port}`,
    // This demands STARTTLS, which a server doesn't offer on a connection that is already encrypted.
    require_tls: tls && port !== IMPLICIT_TLS_PORT,
    auth_username: user,
    auth_password: password,
    headers: { Subject: '{{template "subject" .}}' },
    text: '{{template "body" .}}',
    html: "",
    send_resolved: true,
  };
}
