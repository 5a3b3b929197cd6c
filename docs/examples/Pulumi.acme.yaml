# A production cluster for the customer Acme, in three availability zones of an OpenStack cloud.
#
# To use this example:
#   1. In a new project folder, run: ha-cluster init --stack NAME --from PATH/Pulumi.acme.yaml
#   2. Replace the addresses and names with your provider's.
#   3. Set the secrets that are shown as `secure: "v1:…"` below. `init` generates the root secret, and prints the commands
#      for the others.
#   4. Run `ha-cluster plan`, then follow docs/build-a-cluster.md.
#
# docs/configuration.md describes every key.
config:
  # The entry of your clouds.yaml to deploy to.
  openstack:cloud: acme

  # The prefix of all cloud resource names. Defaults to the stack name.
  ha-cluster:customer: acme

  # To take over existing load balancers, use `source: existing`. See Pulumi.existing.yaml.
  ha-cluster:machines: { source: openstack }

  # Each datacenter gets a load balancer, a database server and application servers.
  # With three datacenters, a majority survives the loss of one.
  ha-cluster:datacenters:
    dc1: { availabilityZone: ams-1 }
    dc2: { availabilityZone: ams-2 }
    dc3: { availabilityZone: rtm-1 }

  # The provider's public network. For an IPv4-only cluster, leave out the IPv6 values here and under `vips`.
  ha-cluster:external:
    network: external
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" } # each server gets a /64 of this prefix
    vipRanges: [203.0.113.96/28, "2001:db8:45:67bb::/64"] # the ranges in which the provider allows VIPs

  # The private network between the servers. Its VIP is their gateway and the address of the database.
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }

  # The public addresses to put in DNS. VRRP advertisements carry the primary VIP.
  ha-cluster:vips:
    www: { ipv4: 203.0.113.100, ipv6: "2001:db8:45:67bb::1", primary: true }
    queue: { ipv4: 203.0.113.101 }

  ha-cluster:services:
    web:
      vips: [www]
      http: 80
      https: 443
      certificate: www
      # healthCheck: /healthz # set this if the application has a health endpoint
      servers: app
    queue: { vips: [queue], tcp: 5672, servers: worker }
  ha-cluster:haproxy:
    maxHeaderSize: 32768 # bytes, for large cookies
  ha-cluster:clients:
    connections: 1000 # concurrent connections per client address
    unlimited: [192.0.2.0/28] # exempt from the limit, such as an office behind NAT

  ha-cluster:certificates:
    www:
      # A self-signed example for www.acme.example. Replace it with your certificate, followed by its chain.
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBqjCCAVCgAwIBAgIUSnexhSy8oZN3N48s7E6yljx2Al0wCgYIKoZIzj0EAwIw
        GzEZMBcGA1UEAwwQd3d3LmFjbWUuZXhhbXBsZTAgFw0yNjExMjIxOTI1MzRaGA8y
        MTI2MTAyOTE5MjUzNFowGzEZMBcGA1UEAwwQd3d3LmFjbWUuZXhhbXBsZTBZMBMG
        ByqGSM49AgEGCCqGSM49AwEHA0IABO+Dhed/ACOAxf+K1kk1jUtA6njEt+i7IDlm
        BDMbvALhF0iEzWnfQt3Fo7Z86GX/Q670OBrTQyLOYwv5mJn+MFmjcDBuMB0GA1Ud
        DgQWBBS7PUXtI2GyMp+fPsM+T4JuynwWDjAfBgNVHSMEGDAWgBS7PUXtI2GyMp+f
        PsM+T4JuynwWDjAPBgNVHRMBAf8EBTADAQH/MBsGA1UdEQQUMBKCEHd3dy5hY21l
        LmV4YW1wbGUwCgYIKoZIzj0EAwIDSAAwRQIgVgSUXF1YpT+vcZJ4bns+Q2K3MwiE
        kS1sxuFU0Uc0QeQCIQCheQwAzr1MIRuDrErqMyL4K3bwGt9UWmfV929ZXPcpAA==
        -----END CERTIFICATE-----
      privateKey: { secure: "v1:…" }

  # `flavor` and `perDatacenter` take one value for all datacenters, or a map with a value for each.
  ha-cluster:loadBalancers: { flavor: m1.small }
  ha-cluster:appServers:
    app: { runtime: python, port: 8080, perDatacenter: 2, flavor: m1.medium, database: app }
    worker: { runtime: python, port: 5672, perDatacenter: { dc1: 2, dc2: 2, dc3: 1 }, flavor: m1.small, database: app }
  ha-cluster:database:
    engine: galera
    port: 3306
    flavor: { dc1: m1.large, dc2: m1.large, dc3: m1.medium }
  # Before a group gets a release, add ha-cluster:backup (docs/backups.md) and monitoring.alerts (docs/monitor.md).
  ha-cluster:stores: {} # { redis: {} } adds three Redis servers; see docs/stores.md
  ha-cluster:storage: { size: 50, image: debian-12 } # three servers and two 50 GiB volumes; see docs/storage.md
  ha-cluster:image: debian-13
  ha-cluster:nameservers: [203.0.113.53, 203.0.113.54]

  # The SSH user, and the networks that may connect over SSH.
  ha-cluster:ssh:
    user: debian
    allowedFrom: [203.0.113.224/28, "2001:db8:45:aaaa::/64"]
    # authorizedKeys: { ann: ssh-ed25519 AAAA… }    # operators' keys, in addition to the cluster's key
  # The addresses that may read the load balancers' metrics, such as your Prometheus server.
  ha-cluster:monitoring: { from: [203.0.113.225] }
  ha-cluster:interfaces: { external: eth0, internal: eth1, server: eth0 }

  # A failover takes about three intervals. No other VRRP router on the external network may use these IDs.
  ha-cluster:vrrp: { advertInterval: 0.3, routerIds: { ipv4: 51, ipv6: 52, internal: 53 } }

  # The cluster's SSH keys and passwords are derived from the root secret.
  ha-cluster:rootSecret: { secure: "v1:…" }
