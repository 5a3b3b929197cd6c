import { type ConfigFile, file, secretFile } from "../../base/file.ts";
import { HEARTBEAT_ALERT, MONITORING_DIR, TEST_ALERT } from "./monitoring.ts";
import { INTEGRATIONS, listReceivers, type ReceiverName } from "./receivers.ts";
import type { AlertReceivers, EmailReceiver } from "./schema.ts";

export const ALERTMANAGER_CONFIG_FILE = "/etc/ha-cluster/secrets/alertmanager.json";

/** The options with which metrics-mail.sh has curl log in to the mail server. */
const MAIL_CHECK_FILE = "/etc/ha-cluster/secrets/mail-check";

const IMPLICIT_TLS_PORT = 465;

/** Slack reads <…> as a link or a mention. */
const ESCAPE_FOR_SLACK = ' | reReplaceAll "&" "&amp;" | reReplaceAll "<" "&lt;" | reReplaceAll ">" "&gt;"';

const defineBody = (name: string, { newline = "\n", escape = "" } = {}): string => `{{ define "${name}" }}
{{- range .Alerts.Firing -}}
FIRING: {{ .Labels.alertname }} ({{ .Labels.severity }}) since {{ .StartsAt.UTC.Format "2006-01-02 15:04" }} UTC${newline}{{ .Annotations.summary${escape} }}${newline}Run: {{ .Annotations.command${escape} }}
{{ end }}{{ range .Alerts.Resolved -}}
RESOLVED: {{ .Labels.alertname }} at {{ .EndsAt.UTC.Format "2006-01-02 15:04" }} UTC${newline}{{ .Annotations.summary${escape} }}
{{ end }}{{ end }}`;

export const MESSAGE_TEMPLATE_FILE = file(
  `${MONITORING_DIR}/email.tmpl`,
  `{{ define "subject" }}[{{ .CommonLabels.customer }}] {{ .Status | toUpper }}: {{ .CommonLabels.alertname }}
{{- with .CommonLabels.server }} on {{ . }}{{ end }}{{ end }}

{{ define "incident" }}[{{ .CommonLabels.customer }}] {{ .CommonLabels.alertname }}: {{ .CommonAnnotations.summary }}{{ end }}

{{ define "priority" }}{{ if and (eq .Status "firing") (eq .CommonLabels.severity "critical") }}1{{ else }}0{{ end }}{{ end }}

${defineBody("body")}

${defineBody("slack", { escape: ESCAPE_FOR_SLACK })}

${defineBody("paragraphs", { newline: "\n\n" })}
`,
);

const template = (name: string): string => `{{template "${name}" .}}`;

/** Renders the files that contain the secrets of `monitoring.alerts`. */
export function renderReceiverFiles(receivers: AlertReceivers): ConfigFile[] {
  return [renderAlertmanagerConfig(receivers), ...(receivers.email ? [renderMailCheck(receivers.email)] : [])];
}

/**
 * All of the configuration is secret, because version 0.25 can't read most URLs and tokens from a file. It is JSON
 * without spaces, because a push masks every word of a secret file in its output.
 */
function renderAlertmanagerConfig(receivers: AlertReceivers): ConfigFile {
  const { criticalOnly = [], heartbeat } = receivers;
  const [all, settings] = [listReceivers(receivers), buildIntegrationSettings(receivers)];
  const buildReceiver = (name: string, members: ReceiverName[]): object => ({
    name,
    ...Object.fromEntries(
      members.map((each) => [`${INTEGRATIONS[each]}_configs`, [{ ...settings[each], send_resolved: true }]]),
    ),
  });
  const config = {
    templates: [MESSAGE_TEMPLATE_FILE.path],
    route: {
      receiver: "warnings",
      // One message for each alert. Prometheus repeats a resolved alert for 15 minutes, so every message of a larger
      // group would report it again.
      group_by: ["..."],
      group_wait: "0s",
      // NotificationsFailing depends on this interval and the heartbeat's, at which a failed delivery is repeated.
      group_interval: "30s",
      repeat_interval: "12h",
      routes: [
        {
          matchers: [`alertname=${HEARTBEAT_ALERT}`],
          receiver: "heartbeat",
          group_interval: "2m",
          repeat_interval: "1m",
        },
        { matchers: [`alertname=${TEST_ALERT}`], receiver: "operators" },
        { matchers: ["severity=critical"], receiver: "operators" },
      ],
    },
    receivers: [
      buildReceiver("operators", all),
      buildReceiver(
        "warnings",
        all.filter((name) => !criticalOnly.includes(name)),
      ),
      { name: "heartbeat", webhook_configs: heartbeat ? [{ url: heartbeat, send_resolved: false }] : [] },
    ],
  };
  return secretFile(ALERTMANAGER_CONFIG_FILE, `${JSON.stringify(config)}\n`);
}

/** The links are empty, because the defaults lead to Alertmanager's web page, which operators can't reach. */
function buildIntegrationSettings(receivers: AlertReceivers): Record<ReceiverName, object | undefined> {
  const { email, webhook, slack, discord, teams, telegram, pagerduty, pushover } = receivers;
  const [title, message] = [template("subject"), template("body")];
  return {
    email: email && buildEmailSettings(email),
    webhook: { url: webhook },
    // An empty `mrkdwn_in` would turn on Markdown for the text.
    slack: { api_url: slack, title, fallback: title, title_link: "", text: template("slack"), mrkdwn_in: ["pretext"] },
    discord: { webhook_url: discord, title, message },
    teams: { webhook_url: teams, title, text: template("paragraphs") },
    telegram: {
      bot_token: telegram?.token,
      chat_id: telegram?.chatId,
      message: `${title}\n${message}`,
      parse_mode: "",
    },
    pagerduty: {
      routing_key: pagerduty,
      description: template("incident"),
      severity: "{{.CommonLabels.severity}}",
      source: "{{.CommonLabels.customer}}",
      client_url: "",
      details: { command: "{{.CommonAnnotations.command}}" },
    },
    pushover: {
      token: pushover?.token,
      user_key: pushover?.userKey,
      title,
      message,
      url: "",
      priority: template("priority"),
    },
  };
}

/** A server doesn't offer STARTTLS on a connection that is already encrypted. */
const needsStartTls = ({ tls, port }: EmailReceiver): boolean => tls && port !== IMPLICIT_TLS_PORT;

function buildEmailSettings(email: EmailReceiver): object {
  const { to, from, host, port, user, password } = email;
  return {
    to: to.join(),
    from,
    hello: from.split("@")[1],
    smarthost: `${host}:${port}`,
    require_tls: needsStartTls(email),
    auth_username: user,
    auth_password: password,
    headers: { Subject: template("subject") },
    text: template("body"),
    html: "",
  };
}

/** curl gets the same greeting, encryption and login mechanisms as Alertmanager. */
function renderMailCheck(email: EmailReceiver): ConfigFile {
  const { from, host, port, user, password = "" } = email;
  const login = user ? `${encodeURIComponent(user)}:${encodeURIComponent(password)};AUTH=PLAIN;AUTH=LOGIN@` : "";
  const url = `${port === IMPLICIT_TLS_PORT ? "smtps" : "smtp"}://${login}${host}:${port}/${from.split("@")[1]!}`;
  return secretFile(MAIL_CHECK_FILE, `url="${url}"\n${needsStartTls(email) ? "ssl-reqd\n" : ""}`);
}
