export interface Area {
  /** What only this area proves, in addition to CI. */
  guards: string;
  /**
   * The area's files and folders, relative to test/ and without `.test.ts`, with the estimated minutes of each file. A
   * file belongs to the longest path that names it. The estimates are for two idle cores and warm caches, with several
   * machine tests running at a time. Slow cores can take three times as long as fast ones.
   */
  minutes: Record<string, number>;
}

/** The journeys of `npm run test:release`, in running order. Each is a folder of steps that share one cluster. */
export const JOURNEYS: Record<string, Area> = {
  galera: {
    guards:
      "the upgrade from 0.3.0 on a bare image, rotation, repair, a lost datacenter, recovery, patch, resize, restore and network changes",
    minutes: {
      "cloud/galera/1-upgrade": 13,
      "cloud/galera/2-rotation": 6,
      "cloud/galera/3-repair": 6,
      "cloud/galera/4-datacenter": 9,
      "cloud/galera/5-recovery": 7,
      "cloud/galera/6-maintenance": 7,
      "cloud/galera/7-restore": 4,
      "cloud/galera/8-network": 6,
    },
  },
  storage: {
    guards: "adding, failing over, growing, restoring and removing the shared storage, and `storage.nfs`",
    minutes: {
      "cloud/storage/1-add": 9,
      "cloud/storage/2-failover": 6,
      "cloud/storage/3-operations": 13,
      "cloud/storage/4-own-server": 8,
    },
  },
  // Last, because leaving the lab's provider mode restarts the lab.
  postgresql: {
    guards:
      "`HaCluster` from the installed package, a routed network, Redis, a witness, a lost state and the move to Debian 13",
    minutes: {
      "cloud/postgresql/1-build": 9,
      "cloud/postgresql/2-faults": 6,
      "cloud/postgresql/3-operations": 8,
      "cloud/postgresql/4-debian-13": 17,
    },
  },
};

/** The other areas of `npm run test:release`, which run side by side. */
export const RELEASE_AREAS: Record<string, Area> = {
  hosts: {
    guards: "dedicated hosts, and adopting and releasing existing hosts",
    minutes: {
      "cloud/existing-hosts": 10,
      "machines/dedicated": 2,
      "machines/dedicated/cluster": 28,
      "machines/existing-hosts": 3,
    },
  },
  compact: {
    guards: "the compact layout on dedicated hosts and in an ordinary account: isolation, `patch` and a lost host",
    minutes: { "machines/compact": 38, "machines/compact/witness": 14, "cloud/compact/ordinary-account": 18 },
  },
  machines: {
    guards: "the server scripts of every tier: guards against data loss, rollbacks, quorum and access rules",
    minutes: {
      machines: 3,
      "machines/access": 4,
      "machines/backups/galera-backups": 9,
      "machines/backups/postgresql-backups": 6,
      "machines/containers": 7,
      "machines/containers/deploy-dockerfile": 3,
      "machines/containers/formats": 2,
      "machines/debian-13/app-small-tmp": 1,
      "machines/debian-13/galera-upgrade": 10,
      "machines/debian-13/postgresql-upgrade": 14,
      "machines/faults": 5,
      "machines/faults/redis-faults": 10,
      "machines/galera": 5,
      "machines/galera/galera-faults": 8,
      "machines/galera/galera-missing-node": 7,
      "machines/galera/galera-stalls": 7,
      "machines/galera/galera-tls": 9,
      "machines/imports/archives": 1,
      "machines/imports/galera-import": 5,
      "machines/latest-upgrade": 8,
      "machines/load-balancers": 2,
      "machines/monitoring": 2.5,
      "machines/operations": 2.5,
      "machines/physical-backups": 9,
      "machines/physical-backups/galera-single-server": 4,
      "machines/physical-backups/postgresql-single-server": 3,
      "machines/postgresql": 4,
      "machines/postgresql/postgresql": 12,
      "machines/postgresql/postgresql-failover": 5,
      "machines/postgresql/postgresql-faults": 8,
      "machines/postgresql/postgresql-tls": 7,
      "machines/releases": 2.5,
      "machines/releases/jobs": 13,
      "machines/releases/singleton-workers": 7,
      "machines/serving": 4,
      "machines/serving/php-sessions": 8,
      "machines/serving/runtimes": 15,
      "machines/store-backups": 6,
      "machines/witness": 10,
    },
  },
  tools: {
    guards: "cloud logins, the lab itself, and the property tests with ten times the cases",
    minutes: { "cloud/tools": 4 },
  },
};

/** The areas of `npm run test:long`, in running order. */
export const LONG_AREAS: Record<string, Area> = {
  examples: {
    guards: "the demo, the example applications and images, and the guides for dedicated hosts and for a lost cluster",
    minutes: {
      "cloud/examples": 7,
      "cloud/examples/examples": 11,
      "machines/containers/registry": 8,
      "machines/dedicated/tutorial": 9,
      "machines/examples": 5,
    },
  },
  "vendor-stores": {
    guards: "the faults, maintenance and backups of MongoDB and Elasticsearch",
    minutes: {
      "machines/faults/elasticsearch-faults": 12,
      "machines/faults/mongodb-faults": 7,
      "machines/store-backups/elasticsearch": 12,
      "machines/store-backups/mongodb": 8,
      "machines/stores/elasticsearch": 14,
      "machines/stores/mongodb": 10,
    },
  },
  upgrades: {
    guards: "the upgrade from the oldest release, and that of PostgreSQL and all stores from 0.3.0",
    minutes: { "cloud/upgrades": 11 },
  },
  saturation: {
    guards: "that PostgreSQL does not fail over under full CPU load, a large import and a backup",
    minutes: { "machines/saturation": 13 },
  },
  "bare-image": {
    guards: "the packages that PostgreSQL, Redis, monitoring, Rails and Java install",
    minutes: { "cloud/bare-image": 8 },
  },
  openstack: {
    guards: "interrupted runs, an outdated state and a retired flavor",
    minutes: { "cloud/openstack/older-state": 10, "cloud/openstack/retired-flavor": 4 },
  },
  monitoring: { guards: "the metrics and alerts of a whole cluster", minutes: { "cloud/monitoring": 9 } },
  fleet: { guards: "one rollout across two customers", minutes: { "cloud/fleet": 10 } },
  "storage-faults": {
    guards: "hung and full volumes, partitions, a split brain, and the storage on the disks of dedicated hosts",
    minutes: {
      "cloud/storage-faults/dedicated-disks": 7,
      "cloud/storage-faults/partitions": 22,
      "cloud/storage-faults/volumes": 20,
    },
  },
  "own-kernel": {
    guards: "a compact host with Debian's own kernel, AppArmor and NFS, under emulation",
    minutes: { "machines/compact/own-kernel": 25 },
  },
  "stock-image": {
    guards: "Debian's own cloud image and boot volumes, on emulated servers",
    minutes: { "cloud/stock-image": 24 },
  },
};

export const AREAS = { ...JOURNEYS, ...RELEASE_AREAS, ...LONG_AREAS };
