# expect: database.tls | is not one of none, offered, used, required
# expect: database.mariabackupAbove | a number of MiB
# expect: database.watchdog | a yes/no value belongs here
config:
  ha-cluster:database: { tls: always, mariabackupAbove: large, watchdog: softdog }
