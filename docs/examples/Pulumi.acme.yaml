# A production cluster for customer Acme, over three availability zones of an OpenStack cloud.
#
# To make it yours:
#   1. copy it next to Pulumi.yaml as Pulumi.<customer>.yaml, and create the stack: `pulumi stack init <customer>`,
#      with PULUMI_CONFIG_PASSPHRASE_FILE set (docs/build-a-cluster.md)
#   2. change the addresses and names below to those that your provider gave you
#   3. set the secrets, which replaces the two placeholders `secure: v1:…` by what only your stack can decrypt:
#        echo v2.$(openssl rand -base64 33) | pulumi config set --secret ha-cluster:rootSecret
#        pulumi config set --secret --path ha-cluster:certificates.www.privateKey < www.key
#   4. look at it: `npm run plan -- acme` needs no cloud, `pulumi preview --diff` changes nothing
#
# Every key, with its meaning, default and limits: docs/configuration.md
config:
  # Which cloud of clouds.yaml to build in.
  openstack:cloud: acme

  # Prefix of every name in the cloud. Without this line: the stack's name.
  ha-cluster:customer: acme

  # Load balancers that somebody else built are taken over with `source: existing`: see Pulumi.existing.yaml.
  ha-cluster:machines: { source: openstack }

  # Three, so that a majority is left when one is lost. Each gets a load balancer, a database server and application servers.
  ha-cluster:datacenters:
    dc1: { availabilityZone: ams-1 }
    dc2: { availabilityZone: ams-2 }
    dc3: { availabilityZone: rtm-1 }

  # The network that the internet reaches. Leave out `ipv6`, and the IPv6 address of the VIPs, until the IPv6 rollout.
  ha-cluster:external:
    network: external
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" } # every server gets a /64 of it
    vipRanges: [203.0.113.96/28, "2001:db8:45:67bb::/64"] # what the hypervisor's ACL lets VIPs use

  # The network between the servers. Its VIP is their gateway, and the database's address.
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }

  # The addresses that the customer puts in DNS. VRRP is built around the primary one.
  ha-cluster:vips:
    www: { ipv4: 203.0.113.100, ipv6: "2001:db8:45:67bb::1", primary: true }
    queue: { ipv4: 203.0.113.101 }

  ha-cluster:services:
    web:
      vips: [www]
      http: 80
      https: 443
      certificate: www
      redirect: true # HTTP answers with a redirect to HTTPS
      # healthCheck: /healthz # set this if the application has a health endpoint
      servers: app
    queue: { vips: [queue], tcp: 5672, servers: worker }
  ha-cluster:clients:
    connections: 1000 # of one address at a time
    unlimited: [192.0.2.0/28] # the customer's office, where all share one

  ha-cluster:certificates:
    www:
      # Self-signed, for www.acme.example: put yours here, followed by its chain.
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

  # Servers. A flavor or a number is one value for all datacenters, or a map with one for each.
  ha-cluster:loadBalancers: { flavor: m1.small }
  ha-cluster:appServers:
    app: { runtime: python, port: 8080, perDatacenter: 2, flavor: m1.medium }
    worker: { runtime: python, port: 5672, perDatacenter: { dc1: 2, dc2: 2, dc3: 1 }, flavor: m1.small }
  ha-cluster:database:
    engine: galera
    port: 3306
    flavor: { dc1: m1.large, dc2: m1.large, dc3: m1.medium }
  # ha-cluster:backup wants a host of yours: docs/backups.md. Without it there are none.
  ha-cluster:stores: {} # { redis: {} } adds three servers: docs/redis.md
  ha-cluster:image: debian-12
  ha-cluster:nameservers: [203.0.113.53, 203.0.113.54]

  # Where operators connect from.
  ha-cluster:ssh:
    user: debian
    allowedFrom: [203.0.113.224/28, "2001:db8:45:aaaa::/64"]
    # authorizedKeys: { ann: ssh-ed25519 AAAA… }    # operators' own keys, beside the cluster's
  # Where Prometheus reads the load balancers' metrics from.
  ha-cluster:monitoring: { from: [203.0.113.225] }
  ha-cluster:interfaces: { external: eth0, internal: eth1, server: eth0 }

  # A failover takes about three intervals. The ids must be unlike those of any other VRRP router on the external network.
  ha-cluster:vrrp: { advertInterval: 0.3, routerIds: { ipv4: 51, ipv6: 52, internal: 53 } }

  # Every other secret of the stack is derived from this one.
  ha-cluster:rootSecret: { secure: "v1:…" }
