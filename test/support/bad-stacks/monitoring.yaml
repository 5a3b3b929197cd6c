# expect: appServers.app.port | 9100 is the port of the node exporter
# expect: monitoring.alerts.email.from | is not an email address
# expect: monitoring.alerts.email.password | is required with `user`
# expect: monitoring.alerts.email.tls | would send the password unencrypted
# expect: monitoring.alerts.email.to | is empty
# expect: monitoring.alerts.webhook | is not an HTTP or HTTPS URL
# expect: monitoring.exposeServers | `monitoring.from` is empty
config:
  ha-cluster:appServers: { app: { runtime: python, perDatacenter: 1, port: 9100 } }
  ha-cluster:monitoring:
    exposeServers: true
    alerts:
      email: { to: [], from: "{{ . }}@acme.example", host: smtp.acme.example, user: acme, tls: false }
      webhook: hooks.acme.example/alerts
