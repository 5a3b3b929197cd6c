/**
 * The areas of `npm run test:long`, in running order. Except for `tools`, an area consists of the folders with its name
 * in test/machines and test/cloud.
 *
 * `minutes` is an estimate for two idle cores, warm caches and the default rates. Slow cores can take three times as
 * long as fast ones. Correct it after a run, and start a new area with 3 minutes for a cluster build and 2 for each `up`
 * that changes something. Split an area that exceeds 45 minutes, or 90 with emulated servers.
 */
export const AREAS: Record<string, { description: string; minutes: number }> = {
  tools: { description: "The lab's own cloud tests, and the property tests with ten times the cases", minutes: 21 },
  "load-balancers": { description: "ACME, certificates, health checks and difficult handovers", minutes: 10 },
  serving: { description: "Each application runtime behind HAProxy, and PHP's sessions", minutes: 17 },
  releases: { description: "Builds, rollouts, deploy keys, workers, jobs, `exec` and `logs`", minutes: 28 },
  containers: { description: "Container images from archives and a registry", minutes: 15 },
  "existing-hosts": { description: "Adopting and releasing existing hosts, and `ownConfig`", minutes: 18 },
  dedicated: { description: "A whole cluster on hosts without a cloud, and its tutorial", minutes: 25 },
  galera: { description: "Galera's failover, data-loss guards, settings, users and TLS", minutes: 35 },
  postgresql: { description: "PostgreSQL's failover, data-loss guards, settings and users", minutes: 30 },
  stores: { description: "Running and maintaining Redis, MongoDB and Elasticsearch", minutes: 42 },
  witness: { description: "Two datacenters, with and without a witness", minutes: 24 },
  faults: { description: "Store failovers, default timers, drills and datacenter outages", minutes: 24 },
  backups: { description: "Dumps, and the backup commands on a running cluster", minutes: 40 },
  "physical-backups": { description: "Physical backups and point-in-time recovery", minutes: 25 },
  "store-backups": { description: "Backups of Redis, MongoDB and Elasticsearch", minutes: 16 },
  imports: { description: "Importing dumps, the contents of dumps, and S3", minutes: 9 },
  access: { description: "`export`, `sql` and its tunnel", minutes: 6 },
  fleet: { description: "Three customers in one project, from the installed package", minutes: 17 },
  operations: { description: "`verify`, `patch`, `replace`, locks and several operators", minutes: 16 },
  monitoring: { description: "The alert rules, and alerts for real faults", minutes: 23 },
  networks: { description: "Changing addresses and networks, and sharing a network", minutes: 36 },
  servers: { description: "Changing flavors, zones and datacenters", minutes: 28 },
  security: { description: "Hostile traffic, host keys and the SSH user", minutes: 32 },
  secrets: { description: "Rotating passwords, keys, certificates and the root secret", minutes: 11 },
  interruptions: { description: "Randomly interrupted builds, replacements and `destroy`", minutes: 13 },
  recovery: { description: "Lost connections, state, ports and databases", minutes: 37 },
  upgrades: { description: "Upgrading clusters that earlier releases built", minutes: 65 },
  "latest-upgrade": {
    description: "The move from 0.3.0 to TLS between databases, and a PHP site on both engines",
    minutes: 35,
  },
  "bare-image": { description: "Building clusters from an image without their packages", minutes: 25 },
  "debian-13": { description: "Moving a cluster to Debian 13, and its /tmp in memory", minutes: 55 },
  examples: { description: "The demo, the installed package and the example applications", minutes: 33 },
  storage: { description: "Faults of the shared storage, on five emulated servers", minutes: 67 },
  "storage-operations": { description: "Growing, restoring, replacing and patching the shared storage", minutes: 30 },
  "storage-lifecycle": { description: "Adding the shared storage, forcing a promotion, and removing it", minutes: 13 },
  "storage-disks": { description: "The shared storage on the disks of three emulated dedicated hosts", minutes: 7 },
  // Last, because leaving the lab's provider mode restarts the lab.
  provider: { description: "Cloud logins, routed networks, and a stock Debian 13 on emulated servers", minutes: 62 },
};
