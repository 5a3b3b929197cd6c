# expect: internal.gateway | reserved for servers
# expect: internal.gateway | only with `external.routed: true`
config:
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1, gateway: 198.51.100.14 }
