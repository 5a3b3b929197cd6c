# expect: stores.reddis | did you mean `redis`
# expect: stores.redis.downAfter | 1 is not a number of milliseconds
# expect: stores.redis.cache | a yes/no value belongs here
# expect: stores.redis.backup | a yes/no value belongs here
# expect: database.port | 6379 is the port of Redis on the internal VIP
# expect: appServers.app.uses[1] | "valkey" is not among `stores`
# expect: appServers.app.environment.REDIS_HOST | is what this program itself tells an application that uses `redis`
# expect: mayDelete[0] | `stores` still has it
config:
  ha-cluster:stores: { redis: { downAfter: 1, cache: lru, backup: daily }, reddis: {} }
  ha-cluster:database: { port: 6379 }
  ha-cluster:appServers: { app: { uses: [redis, valkey], environment: { REDIS_HOST: elsewhere } } }
  ha-cluster:mayDelete: [redis]
