import { DATABASE_FRONTEND } from "../../plan/haproxy";
import { SHARED_BUILDS_FILE } from "../../tiers/app/optionFiles";
import { PROXY_CONFIG_PATHS } from "../../tiers/app/proxy/proxyFiles";
import { RUNTIMES } from "../../tiers/app/runtimes";
import type { ChangedDefault } from "../../tiers/changedDefault";
import { DATABASE_ENGINES } from "../../tiers/database/engines";
import { DISK_RESERVE_CHANGED_DEFAULT } from "../../tiers/database/reserve/reserve";
import { STORES } from "../../tiers/store/stores";
import type { Deployed } from "../deployed";
import { fileInBundle } from "../../render/bundle";

const DATABASE_CLIENT_TIMEOUT = `^frontend ${DATABASE_FRONTEND}\n( .*\n)* +timeout client`;

const CHANGED_DEFAULTS: ChangedDefault[] = [
  {
    path: "/etc/haproxy/haproxy.cfg",
    before: new RegExp(`${DATABASE_CLIENT_TIMEOUT} 10m`, "m"),
    after: new RegExp(`${DATABASE_CLIENT_TIMEOUT} (?!10m)`, "m"),
    message:
      "database connections: HAProxy no longer closes them after 10 idle minutes; `database.idleTimeout: 600` restores that limit",
  },
  {
    path: "/etc/haproxy/haproxy.cfg",
    before: /^(?!.*error-log-format).*\nfrontend /s,
    after: /set-header X-Request-ID %\[unique-id\]\n/,
    message:
      "access log: requests go to `ha-cluster logs --requests` instead of the journal, and the load balancer overwrites any X-Request-ID header with its own; `haproxy.accessLogDays` sets the retention, and 0 turns both off",
  },
  {
    path: "/etc/haproxy/haproxy.cfg",
    before: /^ +balance roundrobin\n( .*\n)* +server .* maxconn /m,
    after: /^ +balance leastconn\n( .*\n)* +server .* maxconn /m,
    message:
      "services with `maxConnectionsPerServer`: requests now go to the server with the fewest connections; `balance: roundrobin` restores the old order",
  },
  {
    path: "/etc/ha-cluster/asset-folders",
    before: /^$/,
    after: /./,
    message: "assets: files that a release removes now stay available for a day; `assets: []` turns that off",
  },
  {
    path: SHARED_BUILDS_FILE,
    before: /^$/,
    after: /./,
    message:
      "builds: one server of a group builds the next release, and the others copy that build; `appServers.<name>.buildOnEachServer: true` turns that off",
  },
  {
    path: "/etc/systemd/system/app-logs.timer",
    before: /^$/,
    after: /./,
    message:
      "writable folders: `*.log` files are rotated at 20 MiB, and four old copies are kept; `appServers.<name>.rotateLogs: false` turns that off",
  },
  {
    path: "/etc/ha-cluster/pages",
    before: /^$/,
    after: /./,
    message: "releases: one that breaks a service's page is now rolled back; a `healthCheck` path turns that off",
  },
  {
    path: "/etc/systemd/system/app.service",
    before: /^(?!.*(size-workers|app-workers)).*\[Service\]/s,
    after: /size-workers|app-workers/,
    message:
      "application servers: each installs HAProxy and nginx in front of the application, and a server with more than 2 GiB of memory may start more than 24 workers; `appServers.<name>.processes` or `threads` sets a fixed number",
  },
  {
    path: PROXY_CONFIG_PATHS.haproxy,
    before: /REQUEST_LIMIT/,
    after: /^(?!.*REQUEST_LIMIT).*backend workers/s,
    message:
      "application servers: concurrent requests to an `asgi` or `command` application are no longer limited; `appServers.<name>.threads` sets a limit",
  },
  DISK_RESERVE_CHANGED_DEFAULT,
  ...[...Object.values(DATABASE_ENGINES), ...Object.values(STORES), ...Object.values(RUNTIMES)].flatMap(
    (tier) => tier.changedDefaults ?? [],
  ),
];

/**
 * Describes the defaults of the database, data stores and runtimes that this run changes on deployed servers.
 *
 * @param bundles the configuration files that each server will receive, by server ID
 */
export function describeChangedDataDefaults(deployed: Deployed, bundles: Record<string, string>): string[] {
  const changed = Object.entries(deployed.configs).filter(([id, { bundle }]) => bundle !== bundles[id]);
  return CHANGED_DEFAULTS.filter(({ path, before, after }) =>
    changed.some(
      ([id, { bundle }]) =>
        before.test(fileInBundle(bundle, path)) && after.test(fileInBundle(bundles[id] ?? "", path)),
    ),
  ).map(({ message }) => message);
}
