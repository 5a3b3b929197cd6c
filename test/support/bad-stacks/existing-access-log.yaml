# A retention that only cloud servers can apply.
# expect: haproxy.accessLogDays | cannot be applied to existing hosts
config:
  ha-cluster:haproxy: { accessLogDays: 7 }
