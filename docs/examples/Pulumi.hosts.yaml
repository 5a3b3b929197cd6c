# Runs an application on existing Debian 12 hosts, behind existing keepalived and HAProxy load balancers.
#
# To use this example:
#   1. In a new project folder, run: ha-cluster init --stack NAME --from PATH/Pulumi.hosts.yaml
#   2. Enter the hosts' addresses, host keys and release, and the VRRP settings from their keepalived.conf.
#   3. Set the secrets that are shown as `secure: "v1:…"` below. `init` generates the root secret, and prints the commands
#      for the others.
#   4. Run `ha-cluster preflight`, then `pulumi up`. See docs/existing-hosts.md, "Application hosts".
#
# docs/configuration.md describes every key.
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
      # release: ./shop          # a folder or an archive; defaults to a sample application
      environment: { DATABASE_HOST: 192.0.2.50, DATABASE_PORT: "3306", DATABASE_NAME: app, DATABASE_USER: app }
      secrets: { DATABASE_PASSWORD: { secure: "v1:…" } }
      hosts:
        web1:
          datacenter: dc1
          internal: 192.0.2.31
          user: ops
          hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
          # SSH connections to this host go through a jump host.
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

  # Secrets that are not set above are derived from the root secret.
  ha-cluster:rootSecret: { secure: "v1:…" }
