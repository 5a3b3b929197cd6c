# expect: backup.path | does not begin with /
# expect: backup.port | means nothing for a mounted folder
# expect: backup.appendOnly | means nothing for a mounted folder
# expect: backup.password | is missing
config:
  ha-cluster:backup: { path: backups, port: 23, appendOnly: true }
