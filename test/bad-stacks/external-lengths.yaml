# expect: external.ipv4.cidr | the prefix length must be /16 to /26, not /27: a smaller network has too few addresses for the servers and VIPs, and a larger one is probably a typo
# expect: external.ipv6.prefix | the prefix length must be /16 to /56, not /64: each server needs its own /64 from this prefix
config:
  ha-cluster:external:
    ipv4: { cidr: 203.0.113.96/27, gateway: 203.0.113.97 }
    ipv6: { prefix: "2001:db8:45::/64", gateway: "2001:db8:45::1" }
    vipRanges: [203.0.113.96/28, "2001:db8:45:67bb::/64"]
