# expect: appServers.none.perDatacenter | leaves the group without servers
# expect: appServers.zeros.perDatacenter | leaves the group without servers
# expect: appServers.small.flavor | has no entry for `dc2`
# expect: appServers.app.perDatacenter.dc4 | "dc4" is not listed in `datacenters`
# expect: appServers.app.flavor.dc0 | did you mean `dc1`?
# expect: appServers.batch.perDatacenter | 21 is not a number of servers (a whole number from 0 to 20)
config:
  ha-cluster:appServers:
    app:
      {
        perDatacenter: { dc1: 1, dc2: 2, dc4: 1 },
        flavor: { dc0: m1.small, dc1: m1.small, dc2: m1.small, dc3: m1.small },
      }
    batch: { perDatacenter: 21 }
    none: { perDatacenter: 0 }
    zeros: { perDatacenter: { dc1: 0, dc2: 0, dc3: 0 } }
    small: { perDatacenter: { dc3: 0 }, flavor: { dc1: m1.small } }
