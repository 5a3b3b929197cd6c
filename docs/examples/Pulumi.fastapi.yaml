# FastAPI, an ASGI application with WebSockets. The folder fastapi/ is the complete release.
config:
  ha-cluster:appServers:
    fastapi:
      runtime: python
      release: ./fastapi
      dependencies: requirements.txt
      migrate: python database.py
      asgi: main:app
      connectionUrls: true
      static: { /static: static }
  ha-cluster:services:
    fastapi: { http: 80, https: 443, certificate: www, servers: fastapi }
  ha-cluster:database: { engine: galera }

  # Replace these values with your own. Pulumi.acme.yaml explains them.
  openstack:cloud: acme
  ha-cluster:image: debian-13
  ha-cluster:datacenters: { dc1: {}, dc2: {}, dc3: {} }
  ha-cluster:external:
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    vipRanges: [203.0.113.96/28]
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }
  ha-cluster:nameservers: [203.0.113.53]
  ha-cluster:vips: { www: { ipv4: 203.0.113.100 } }
  ha-cluster:certificates: { www: { acme: { domains: [www.example.com], email: ops@example.com } } }
  ha-cluster:ssh: { allowedFrom: [203.0.113.224/28] }
  ha-cluster:rootSecret: { secure: "v1:…" }
