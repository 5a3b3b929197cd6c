# expect: storage.size | is required
config:
  ha-cluster:storage: { flavor: m1.small }
