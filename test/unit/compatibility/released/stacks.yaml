# The ha-cluster:* keys of several stacks, with secrets decrypted. The keys and passwords were generated for these tests.
dual-stack: &dual-stack
  rootSecret: fGh2-of-the-tests-9xQ7-32-long-Lm4P
  customer: acme
  datacenters: { dc1: {}, dc2: {}, dc3: {} }
  external: &external
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }
    vipRanges: [203.0.113.96/28, "2001:db8:45:67bb::/64"]
  internal: &internal { cidr: 198.51.100.0/24, vip: 198.51.100.1 }
  vips: &vips { www: { ipv4: 203.0.113.100, ipv6: "2001:db8:45:67bb::1" } }
  services: { web: { http: 80, https: 443, certificate: www, servers: app } }
  certificates:
    www:
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBoTCCAUegAwIBAgIUGkt+IDRuHY/gpyFRKwSfwA2kSEowCgYIKoZIzj0EAwIw
        GjEYMBYGA1UEAwwPd3d3LmV4YW1wbGUuY29tMCAXDTI2MTIzMDExMzgxNFoYDzIx
        MjYxMjA2MTEzODE0WjAaMRgwFgYDVQQDDA93d3cuZXhhbXBsZS5jb20wWTATBgcq
        hkjOPQIBBggqhkjOPQMBBwNCAASWyzzIjTL6uv2rqYkknzu7lZqDr3h3G9tNLvKb
        YsDs069ayH7u3V7bHjGhixW2UnpFnztW9WniIwNedwbhdH3oo2kwZzAdBgNVHQ4E
        FgQUd9G1/CS2H5LmGe+aLaBvTcOTr98wHwYDVR0jBBgwFoAUd9G1/CS2H5LmGe+a
        LaBvTcOTr98wGgYDVR0RBBMwEYIPd3d3LmV4YW1wbGUuY29tMAkGA1UdEwQCMAAw
        CgYIKoZIzj0EAwIDSAAwRQIgGXV7NEq5ecXGkCrVzFotRb8liDrCqTz/0ahW3E7+
        aowCIQCp+w4bwcrdadMvV2FWPmIbQLGO1z8tZTSlgZROL561bQ==
        -----END CERTIFICATE-----
      privateKey: |
        -----BEGIN PRIVATE KEY-----
        MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgyM4DlTuEhijHKWH+
        UcZbJwID43HRNBWwuN0mb8Nd+QyhRANCAASWyzzIjTL6uv2rqYkknzu7lZqDr3h3
        G9tNLvKbYsDs069ayH7u3V7bHjGhixW2UnpFnztW9WniIwNedwbhdH3o
        -----END PRIVATE KEY-----
  appServers: { app: { runtime: python, perDatacenter: 1 } }
  database: { engine: galera }
  ssh: { allowedFrom: [192.0.2.0/28] }

postgresql:
  <<: *dual-stack
  rootSecret: v2.fGh2-of-the-tests-9xQ7-32-long-Lm4P
  datacenters: { dc1: {}, dc2: {}, dc3: { witness: true } }
  appServers: { app: { runtime: python, perDatacenter: 1, release: site, secrets: { API_KEY: key-of-the-tests } } }
  database:
    engine: postgresql
    users: { reports: { password: password-of-the-tests, reads: [app] } }
  stores:
    redis: {}
    mongodb:
      version: 8.0.23
      repositoryKey: &repository-key |
        -----BEGIN PGP PUBLIC KEY BLOCK-----

        mDMEay/DihYJKwYBBAHaRw8BAQdAEmCoX8CU7RIvSSm/WGZj9fxg1T0Cf4ymlY64
        jXNihGa0Bm5vYm9keYiQBBMWCAA4FiEENgSWAa4PcdB/725GPICt5Ujg+yMFAmsv
        w4oCGwMFCwkIBwIGFQoJCAsCBBYCAwECHgECF4AACgkQPICt5Ujg+yNvAAD9Fvsg
        pD7sprp1bcPpHkALy24SmCQGOBtKqxsl/HHd32gBAM+/o9WOwE6XvfauvyjSB0x9
        EqCSYmoOCVx5BS6A990C
        =GZe4
        -----END PGP PUBLIC KEY BLOCK-----
    elasticsearch: { version: 8.19.21, repositoryKey: *repository-key }
  backup:
    host: backup.example.com
    user: acme
    hostKey: &host-key ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f
    path: /srv/backups/acme
    password: backup-password-of-the-tests-5Tq8
    privateKey: &private-key |
      -----BEGIN OPENSSH PRIVATE KEY-----
      b3BlbnNzaC1rZXktdjEAAAAABG5vbmUAAAAEbm9uZQAAAAAAAAABAAAAMwAAAAtzc2gtZW
      QyNTUxOQAAACBlUvk+r5ST0We+ASEyjAW9Cpkv6tZwZruQwSwKN1r41gAAAIiW6lZPlupW
      TwAAAAtzc2gtZWQyNTUxOQAAACBlUvk+r5ST0We+ASEyjAW9Cpkv6tZwZruQwSwKN1r41g
      AAAECf7Wv3iIMPgL98QXgnhvjuZmoWZZCOWbJPRZoLecieoGVS+T6vlJPRZ74BITKMBb0K
      mS/q1nBmu5DBLAo3WvjWAAAABHRlc3QB
      -----END OPENSSH PRIVATE KEY-----

existing-hosts:
  rootSecret: v2.fGh2-of-the-tests-9xQ7-32-long-Lm4P
  datacenters: { dc1: {}, dc2: {}, dc3: {} }
  external: *external
  internal: *internal
  vips: *vips
  services: { web: { http: 80, servers: app } }
  vrrp: { password: hunter2 }
  machines:
    source: existing
    privateKey: *private-key
    loadBalancers:
      dc1: { hostname: lb1, release: debian-12, user: ops, hostKey: *host-key, internal: 198.51.100.11, external: { ipv4: 203.0.113.11, ipv6: "2001:db8:45:67a1::1" } }
      dc2: { hostname: lb2, release: debian-12, user: ops, hostKey: *host-key, internal: 198.51.100.12, external: { ipv4: 203.0.113.12, ipv6: "2001:db8:45:67a2::1" } }
      dc3: { hostname: lb3, release: debian-12, user: ops, hostKey: *host-key, internal: 198.51.100.13, external: { ipv4: 203.0.113.13, ipv6: "2001:db8:45:67a3::1" } }
  appServers:
    app:
      hosts:
        web1: { datacenter: dc1, internal: 198.51.100.31, user: ops, hostKey: *host-key }
        web2: { datacenter: dc2, internal: 198.51.100.32, user: ops, hostKey: *host-key }

# The following stacks use keys that 65dddb98 introduced.
storage:
  <<: *dual-stack
  rootSecret: v2.fGh2-of-the-tests-9xQ7-32-long-Lm4P
  datacenters: { dc1: {}, dc2: {}, dc3: { witness: true } }
  external: { routed: true, ipv4: { cidr: 192.0.2.0/24 }, ipv6: { prefix: "2001:db8:48:7::/64" } }
  vips: { www: {} }
  nameservers: [203.0.113.53]
  ssh: { allowedFrom: [203.0.113.0/24] }
  certificates: { www: { acme: { domains: [www.example.com], email: ops@example.com } } }
  loadBalancers: { bootVolume: { size: 10 } }
  storage: { size: 5 }
  appServers:
    app:
      runtime: python
      release: site
      shared: [uploads]
      jobs: { clean: { schedule: "0 3 * * *", command: python3 clean.py } }

own-config:
  rootSecret: v2.fGh2-of-the-tests-9xQ7-32-long-Lm4P
  external: { ipv6: { prefix: "2001:db8:45::/64", gateway: "2001:db8:45::1" } }
  interfaces: { external: eth0 }
  vips: { www: { ipv4: 203.0.113.100, ipv6: "2001:db8:45::100" } }
  ownConfig: { folder: load-balancers }
  machines:
    source: existing
    privateKey: *private-key
    loadBalancers:
      dc1: { hostname: lb1, release: debian-12, user: ops, hostKey: *host-key, external: { ipv4: 203.0.113.11, ipv6: "2001:db8:45::11" } }
      dc2: { hostname: lb2, release: debian-12, user: ops, hostKey: *host-key, external: { ipv4: 203.0.113.12, ipv6: "2001:db8:45::12" } }

# This stack has the kinds of routing and access rules of a8e81376, and the keys that it introduced.
services:
  <<: *dual-stack
  rootSecret: v2.fGh2-of-the-tests-9xQ7-32-long-Lm4P
  image: debian-13
  vips: { www: { ipv4: 203.0.113.100, ipv6: "2001:db8:45:67bb::1", primary: true }, api: { ipv4: 203.0.113.101 } }
  clients: { connections: 300, unlimited: [192.0.2.64/26] }
  haproxy: { acceptProxyFrom: [192.0.2.240/30] }
  services:
    web:
      vips: www
      http: 80
      https: 443
      certificate: www
      redirect: true
      trustedProxies: [192.0.2.128/28]
      redirects: [{ path: /old, location: /new }, { host: example.com, prefix: "https://www.example.com", code: 301 }]
      deny: [192.0.2.200/32]
      maxUploadsPerClient: 8
    admin:
      vips: www
      https: 443
      certificate: www
      paths: [/admin, /internal]
      allow: [192.0.2.0/28, "2001:db8:99::/48"]
      basicAuth: { ann: password-of-ann-1, bob: password-of-bob-2 }
      stats: { users: { ann: password-of-ann-3 } }
    shop:
      http: 80
      hosts: [shop.example.com, "*.shop.example.com"]
      maintenance: true
      maintenanceAllow: [192.0.2.0/28]
      timeouts: { server: 120, tunnel: 7200 }
    api:
      vips: api
      http: 8080
      rateLimit: { requests: 100 }
      allow:
        [192.0.2.1/32, 192.0.2.3/32, 192.0.2.5/32, 192.0.2.7/32, 192.0.2.9/32, 192.0.2.11/32, 192.0.2.13/32, 192.0.2.15/32, 192.0.2.17/32,
         192.0.2.19/32, 192.0.2.21/32, 192.0.2.23/32, 192.0.2.25/32, 192.0.2.27/32, 192.0.2.29/32, 192.0.2.31/32, 192.0.2.33/32]
    queue: { vips: api, tcp: 5672, allow: [192.0.2.0/24], rateLimit: { requests: 20, period: 60 } }
    mail: { vips: api, tcp: 8443, sni: [mail.example.com] }
    tenants: { vips: api, tcp: 8443, sni: ["*.tenants.example.com"] }
  appServers:
    app:
      runtime: python
      perDatacenter: 1
      exclude: [tests]
      assets: [static]
      deployKeys: { ci: *host-key }
  monitoring:
    alerts:
      email: { to: [ops@example.com], from: cluster@example.com, host: smtp.example.com }
      webhook: https://alerts.example.com/hook-of-the-tests

# This stack has keys that 4de125c0 introduced.
workers:
  <<: *dual-stack
  rootSecret: v2.fGh2-of-the-tests-9xQ7-32-long-Lm4P
  image: debian-13
  haproxy: { accessLogDays: 3 }
  database: { engine: galera, databases: [blog], users: { author: { password: password-of-the-tests, writes: [blog] } } }
  appServers:
    app:
      runtime: python
      perDatacenter: 1
      release: site
      build: python3 -m compileall .
      buildOnEachServer: true
      rotateLogs: false
      writable: [log]
      workers: { beat: { command: python3 beat.py, singleton: true } }
  monitoring:
    alerts:
      slack: https://slack.example.com/hook-of-the-tests
      pagerduty: 0123456789abcdef0123456789abcdef
