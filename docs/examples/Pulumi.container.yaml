# A Rails image from a private registry. Set the secrets REGISTRY_PASSWORD and SECRET_KEY_BASE; see ../containers.md.
config:
  ha-cluster:appServers:
    shop:
      runtime: container
      release: ghcr.io/acme/shop:1.2
      registry: { host: ghcr.io, user: acme }
      migrate: bin/rails db:prepare
      connectionUrls: true
      static: { /assets: rails/public/assets }
      disposable: [rails/storage] # to keep Active Storage's files on disk, make it `shared` instead
      secrets:
        REGISTRY_PASSWORD: { secure: "v1:…" }
        SECRET_KEY_BASE: { secure: "v1:…" }
  ha-cluster:services:
    shop: { http: 80, https: 443, certificate: www, servers: shop }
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
