# An application on hosts that you have: load balancers that somebody else built, with keepalived and haproxy, and behind them fresh hosts of
# Debian 12 that this program runs the application on.
#
# To make it yours:
#   1. copy it next to Pulumi.yaml as Pulumi.<customer>.yaml, and create the stack: `pulumi stack init <customer>`,
#      with PULUMI_CONFIG_PASSPHRASE_FILE set (docs/build-a-cluster.md)
#   2. write what the hosts have: addresses, host keys, release, and the VRRP settings of their keepalived.conf
#   3. set the secrets:
#        echo v2.$(openssl rand -base64 33) | pulumi config set --secret ha-cluster:rootSecret
#        pulumi config set --secret --path ha-cluster:machines.privateKey < ~/.ssh/ha-cluster
#        pulumi config set --secret --path ha-cluster:appServers.app.secrets.DATABASE_PASSWORD < FILE
#   4. `npm run preflight -- --stack <customer>`, then `pulumi up`: docs/build-a-cluster.md, "On hosts that you have"
#
# Every key, with its meaning, default and limits: docs/configuration.md
config:
  ha-cluster:customer: globex
  ha-cluster:datacenters: { dc1: {}, dc2: {}, dc3: {} }

  ha-cluster:machines:
    source: existing
    privateKey: { secure: "v1:…" }
    loadBalancers:
      dc1:
        hostname: lb1
        external: { ipv4: 203.0.113.21 }
        internal: 192.0.2.11
        user: ops
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
      dc2:
        hostname: lb2
        external: { ipv4: 203.0.113.22 }
        internal: 192.0.2.12
        user: ops
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
      dc3:
        hostname: lb3
        external: { ipv4: 203.0.113.23 }
        internal: 192.0.2.13
        user: ops
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"

  ha-cluster:external:
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    vipRanges: [203.0.113.120/29]
  ha-cluster:internal: { cidr: 192.0.2.0/24, vip: 192.0.2.1 }
  ha-cluster:vips:
    www: { ipv4: 203.0.113.121 }
  ha-cluster:vrrp: { advertInterval: 1, routerIds: { ipv4: 22, ipv6: 24, internal: 23 }, authentication: false }
  ha-cluster:services:
    web: { http: 80 }

  ha-cluster:appServers:
    app:
      runtime: python
      # release: ./shop          # a folder or an archive; without it a sample answers
      environment: { DATABASE_HOST: 192.0.2.50, DATABASE_PORT: "3306", DATABASE_NAME: app, DATABASE_USER: app }
      secrets: { DATABASE_PASSWORD: { secure: "v1:…" } }
      hosts:
        web1:
          datacenter: dc1
          internal: 192.0.2.31
          user: ops
          hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
          # From here by way of a host that both can reach.
          jump:
            host: 203.0.113.9
            user: ops
            hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
        web2:
          datacenter: dc2
          internal: 192.0.2.32
          user: ops
          hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
          jump:
            host: 203.0.113.9
            user: ops
            hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"

  # What is not given above is derived from this one.
  ha-cluster:rootSecret: { secure: "v1:…" }
