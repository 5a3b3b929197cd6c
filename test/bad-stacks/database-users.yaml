# expect: database.databases[0] | app is the application's
# expect: database.databases[1] | is not a small letter and at most 31 more
# expect: database.databases[2] | needs for itself
# expect: database.users.postgres | needs for itself
# expect: database.users.idle | may use no database
# expect: database.users.reports.password | is not 16 to 128 letters
# expect: database.users.reports.reads[1] | there is no database
config:
  ha-cluster:database:
    databases: [app, my-blog, mysql]
    users:
      postgres: { password: sixteen-characters, writes: [app] }
      idle: { password: sixteen-characters }
      reports: { password: "it's long enough, but", reads: [app, shop] }
