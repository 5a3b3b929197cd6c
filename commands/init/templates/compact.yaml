# A cluster on three machines of your own; see node_modules/ha-cluster/docs/compact.md.
# The addresses below are examples: replace them with yours, then run `ha-cluster hosts list`.
config:
  # You install one empty Debian 13 host per datacenter. `ha-cluster hosts trust` records their host keys here.
  ha-cluster:machines:
    source: dedicated
    compact:
      addresses: { dc1: 203.0.113.21, dc2: 203.0.113.22, dc3: 203.0.113.23 }

  # Each host runs a load balancer, a database server and application servers, as containers.
  ha-cluster:datacenters: { dc1: {}, dc2: {}, dc3: {} }

  # The network through which clients reach the load balancers. All hosts are attached to it.
  ha-cluster:external:
    ipv4:
      cidr: 203.0.113.0/24
      gateway: 203.0.113.1
      # The load balancers' own addresses.
      loadBalancers: [203.0.113.11-203.0.113.13]
    # ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }
    # The ranges that you have reserved for virtual IP addresses (VIPs).
    vipRanges: [203.0.113.96/28]

  # The encrypted network between the containers. Any range that the hosts don't use will do.
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }

  # The DNS resolvers of all servers.
  ha-cluster:nameservers: [203.0.113.1]

  # The public addresses to put in DNS. They move to another load balancer on failover.
  ha-cluster:vips:
    www: { ipv4: 203.0.113.100 }

  # What the load balancers listen on, and which server group receives the requests.
  ha-cluster:services:
    web: { vips: [www], http: 80, servers: app }

  # One group of application servers per site. A group runs a sample application until you give it a `release`.
  # It then needs `backup` (docs/backups.md) and `monitoring.alerts` (docs/monitor.md).
  ha-cluster:appServers:
    app: { runtime: python, perDatacenter: 1 }

  # The engine is galera (MariaDB) or postgresql.
  ha-cluster:database: { engine: galera }

  # The networks that may connect over SSH. They must include the machine that runs `pulumi up`.
  ha-cluster:ssh: { allowedFrom: [192.0.2.0/24] }
