# Next.js with a server action and a database. The folder nextjs/ is the release; see README.md.
config:
  ha-cluster:appServers:
    nextjs:
      runtime: node
      release: ./nextjs
      exclude: [/.next, .env*]
      migrate: node migrate.js
      connectionUrls: true
      static: { /_next/static: .next/static }
      writable: [.next/cache]
  ha-cluster:services:
    nextjs: { http: 80, https: 443, certificate: www, servers: nextjs }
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
