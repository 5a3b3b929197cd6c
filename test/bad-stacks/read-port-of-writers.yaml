# expect: database.readPort | 3306 is the port of those who write
config:
  ha-cluster:database: { readPort: 3306 }
