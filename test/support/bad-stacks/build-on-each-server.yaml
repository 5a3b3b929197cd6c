# A group that builds nothing.
# expect: appServers.app.buildOnEachServer | has no effect, because the group has neither `dependencies` nor `build`
config:
  ha-cluster:appServers:
    app: { release: ./shop, buildOnEachServer: true }
