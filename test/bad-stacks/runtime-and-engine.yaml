# expect: appServers.app.runtime | "perl" is not supported by this release; `java`, `php`, `python` and `rails` are
# expect: database.engine | "oracle" is not supported by this release; `galera` and `postgresql` are
config:
  ha-cluster:appServers: { app: { runtime: perl } }
  ha-cluster:database: { engine: oracle }
