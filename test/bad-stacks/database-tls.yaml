# expect: database.tls | is not one of none, offered, used, required
config:
  ha-cluster:database: { tls: always }
