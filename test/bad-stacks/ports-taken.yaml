# expect: services.git.tcp | 22 is taken on every load balancer, by SSH
# expect: services.web.http | 8404 is taken on every load balancer, by haproxy's metrics
# expect: services.web2.https | 443 is the service's port for HTTP too
# expect: database.port | 22 is taken on every load balancer, by SSH
# expect: database.readPort | 8404 is taken on every load balancer, by haproxy's metrics
# expect: appServers.app.port | 22 is the SSH server's port on every machine
# expect: appServers.api.port | 9201 is the port on which application servers give each other their release
config:
  ha-cluster:services:
    git: { vips: [www], tcp: 22, servers: app }
    web: { vips: [www], http: 8404, servers: app }
    web2: { vips: [mail], http: 443, https: 443, certificate: www, servers: app }
  ha-cluster:database: { port: 22, readPort: 8404 }
  ha-cluster:appServers: { app: { port: 22 }, api: { port: 9201 } }
