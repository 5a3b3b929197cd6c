# A cluster on your own machines; see node_modules/ha-cluster/docs/dedicated-hosts.md.
# The addresses below are examples: replace them with yours, then run `ha-cluster hosts list`.
config:
  # You install one empty Debian host for each server. `ha-cluster hosts trust` records their host keys here.
  ha-cluster:machines:
    source: dedicated

  # A datacenter is whatever fails as a whole, such as one physical machine.
  # Each gets a load balancer, a database server and application servers.
  ha-cluster:datacenters: { dc1: {}, dc2: {}, dc3: {} }

  # The network through which clients reach the load balancers.
  ha-cluster:external:
    ipv4:
      cidr: 203.0.113.0/24
      gateway: 203.0.113.1
      # The load balancers' own addresses.
      loadBalancers: [203.0.113.11-203.0.113.13]
    # ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }
    # The ranges that you have reserved for virtual IP addresses (VIPs).
    vipRanges: [203.0.113.96/28]

  # A VLAN that only this cluster uses. Its VIP is the servers' gateway and the address of the database.
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }

  # The DNS resolvers of all hosts.
  ha-cluster:nameservers: [203.0.113.1]

  # The public addresses to put in DNS. They move to another load balancer on failover.
  ha-cluster:vips:
    www: { ipv4: 203.0.113.100 }

  # What the load balancers listen on, and which server group receives the requests.
  ha-cluster:services:
    web: { vips: [www], http: 80, servers: app }

  # Groups of application servers. A group runs a sample application until you give it a `release`.
  # It then needs `backup` (docs/backups.md) and `monitoring.alerts` (docs/monitor.md).
  ha-cluster:appServers:
    app: { runtime: python, perDatacenter: 1 }

  # The engine is galera (MariaDB) or postgresql.
  ha-cluster:database: { engine: galera }

  # The networks that may connect over SSH. They must include the machine that runs `pulumi up`.
  ha-cluster:ssh: { allowedFrom: [192.0.2.0/24] }
