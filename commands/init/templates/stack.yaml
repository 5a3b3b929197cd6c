# The configuration of one cluster. The addresses and names below are examples: replace them with your provider's.
# `ha-cluster plan` validates this file without contacting the cloud.
# All keys are described in node_modules/ha-cluster/docs/configuration.md.
config:
  # The entry of your clouds.yaml to deploy to.
  openstack:cloud: my-cloud
  # How often the OpenStack provider retries a request that is rate-limited or cannot connect.
  openstack:maxRetries: 5

  # Each datacenter gets a load balancer, a database server and application servers.
  # With three datacenters, a majority survives the loss of one.
  ha-cluster:datacenters:
    dc1: { availabilityZone: zone-1 }
    dc2: { availabilityZone: zone-2 }
    dc3: { availabilityZone: zone-3 }

  # The provider's public network.
  ha-cluster:external:
    network: external
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    # ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }
    # The ranges in which the provider allows virtual IP addresses (VIPs).
    vipRanges: [203.0.113.96/28]

  # The private network between the servers. Its VIP is their gateway and the address of the database.
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }

  # The public addresses to put in DNS. They move to another load balancer on failover.
  ha-cluster:vips:
    www: { ipv4: 203.0.113.100 }

  # What the load balancers listen on, and which server group receives the requests.
  # For HTTPS, add `https: 443` and `certificate: www` to the service, then run:
  #   pulumi config set --path ha-cluster:certificates.www.certificate < www.crt
  #   pulumi config set --secret --path ha-cluster:certificates.www.privateKey < www.key
  ha-cluster:services:
    web:
      vips: [www]
      http: 80
      servers: app

  # The image and flavors, by their names in your cloud. The image must be Debian 13 or 12.
  ha-cluster:image: debian-13
  ha-cluster:loadBalancers: { flavor: m1.small }

  # Groups of application servers. The runtime is python, php, rails, java, node, static or container.
  # A group runs a sample application until you give it a `release`.
  # It then needs `backup` (docs/backups.md) and `monitoring.alerts` (docs/monitor.md).
  ha-cluster:appServers:
    app: { runtime: python, perDatacenter: 1, flavor: m1.small }

  # The engine is galera (MariaDB) or postgresql.
  ha-cluster:database: { engine: galera, flavor: m1.medium }

  # The networks that may connect over SSH. They must include the machine that runs `pulumi up`.
  ha-cluster:ssh: { allowedFrom: [192.0.2.0/24] }
