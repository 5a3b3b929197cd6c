# expect: appServers.few.processes | 3 at a time (1 × 3)
# expect: appServers.java.processes | means nothing to java
# expect: appServers.many.keepReleases | 1 is not a number of releases (a whole number from 2 to 100)
# expect: appServers.many.threads | 401 is not a number of threads (a whole number from 1 to 400)
# expect: appServers.php.threads | means nothing to php
# expect: appServers.shared.threads | multiplied are 6 at least
config:
  ha-cluster:appServers:
    few: { processes: 1, threads: 3 }
    java: { runtime: java, processes: 2 }
    many: { threads: 401, keepReleases: 1 }
    php: { runtime: php, threads: 2 }
    shared: { threads: 2 }
  ha-cluster:services:
    web: { http: 80, servers: shared }
    more: { http: 81, servers: shared }
