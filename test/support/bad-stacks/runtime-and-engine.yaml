# expect: appServers.app.runtime | "perl" is not supported by this version of ha-cluster; supported: `container`, `java`, `node`, `php`, `python`, `rails` and `static`
# expect: database.engine | "oracle" is not supported by this version of ha-cluster; supported: `galera` and `postgresql`
config:
  ha-cluster:appServers: { app: { runtime: perl } }
  ha-cluster:database: { engine: oracle }
