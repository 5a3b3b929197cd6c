# Express, a Node.js application. The folder express/ is the complete release.
config:
  ha-cluster:appServers:
    express:
      runtime: node
      release: ./express
      exclude: [.env]
      static: { /assets: assets }
  ha-cluster:services:
    express: { http: 80, https: 443, certificate: www, servers: express }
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
