# expect: appServers.app.port | 9100 is the port of the node exporter
# expect: monitoring.alerts.criticalOnly | lists discord, which is not set
# expect: monitoring.alerts.email.from | is not an email address
# expect: monitoring.alerts.email.password | is required with `user`
# expect: monitoring.alerts.email.tls | would send the password unencrypted
# expect: monitoring.alerts.email.to | is empty
# expect: monitoring.alerts.pagerduty | is not an integration key
# expect: monitoring.alerts.pushover.token | is not an API token
# expect: monitoring.alerts.pushover.userKey | is not a user key
# expect: monitoring.alerts.slack | is not an HTTP or HTTPS URL
# expect: monitoring.alerts.teams | needs Debian 13
# expect: monitoring.alerts.telegram.chatId | is not the ID of a chat
# expect: monitoring.alerts.telegram.token | is not a bot token
# expect: monitoring.alerts.webhook | is not an HTTP or HTTPS URL
# expect: monitoring.exposeServers | `monitoring.from` is empty
config:
  ha-cluster:appServers: { app: { runtime: python, perDatacenter: 1, port: 9100 } }
  ha-cluster:monitoring:
    exposeServers: true
    alerts:
      email: { to: [], from: "{{ . }}@acme.example", host: smtp.acme.example, user: acme, tls: false }
      webhook: hooks.acme.example/alerts
      slack: "#alerts"
      teams: https://teams.acme.example/workflow
      telegram: { token: acme_bot, chatId: 0 }
      pagerduty: "{{ . }}"
      pushover: { token: short, userKey: ann@acme.example }
      criticalOnly: [discord]
