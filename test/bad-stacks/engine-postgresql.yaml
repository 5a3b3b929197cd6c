# expect: database.leaderTtl | 6 is not a number of seconds
# expect: appServers.app.readsPasswordFile | PostgreSQL has another user for each password
config:
  ha-cluster:database: { engine: postgresql, leaderTtl: 6 }
  ha-cluster:appServers: { app: { readsPasswordFile: true } }
