# expect: database.strict | is a key of `postgresql`, and the engine is galera
config:
  ha-cluster:database: { strict: false }
