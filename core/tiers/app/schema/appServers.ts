import { z } from "zod";
import { buildServerSchemaFields } from "../../../base/serverFields.ts";
import {
  booleanSchema,
  docs,
  fieldDescriptions,
  listOf,
  mapOf,
  perDatacenterSchema,
  portSchema,
  secret,
  section,
  text,
  wholeNumber,
} from "../../../base/fields.ts";
import { applicationHostSchema } from "../../../hosts/schema/existingHosts.ts";
import { appOptionsSchema, STARTUP_EFFECT } from "../options.ts";

const VARIABLE_EFFECT =
  "restart: Applications drain and restart one at a time. If the build reads the variable, then run `ha-cluster rebuild`";
const WORKER_EFFECT =
  "reload: Each server restarts the background workers whose command changed, and stops removed workers. Workers also restart with every application release";

/** The highest number of an IP address block (slot). Even the largest internal network has fewer blocks. */
const MAX_ADDRESS_SLOTS = 2200;

/** The maximum for `processes`, equal to the number of concurrent requests that Apache accepts in front of PHP. */
const MAX_PROCESSES = 400;

/**
 * The maximum for `threads`. Each thread needs a client socket and a database connection, and a process may open 1024
 * files.
 */
const MAX_THREADS = 400;

export const DEFAULT_APP_PORT = 8080;

const workerSchema = z
  .union([
    text("a command", "php artisan queue:work"),
    z.strictObject({
      command: text("a command", "celery -A mysite beat").register(docs, {
        description: "The worker's shell command",
        limits: "one line",
        effect: WORKER_EFFECT,
      }),
      singleton: booleanSchema().optional().register(docs, {
        description: "Set `true` to run the worker [on one elected server](workers.md#run-a-worker-on-one-server)",
        default: "`false`",
        effect:
          "reload: Each server in turn stops the worker and joins its election, or leaves the election and starts the worker. The application does not restart",
      }),
    }),
  ])
  .register(fieldDescriptions, {
    what: "a command, or a map with `command` and `singleton`,",
    example: "php artisan queue:work",
  });

export const appServersSchema = mapOf(
  section("a map that describes the group", "{ perDatacenter: 1 }", {
    runtime: text("the name of a runtime", "python").default("python").register(docs, {
      description: "The application's runtime",
      limits: "`container`, `java`, `node`, `php`, `python`, `rails` or `static`",
      effect:
        "refused: An application release is built for one runtime. Add a server group with the new runtime, then point the services to that group. Only `python`, `node` and `static` can replace each other in place",
    }),
    processes: wholeNumber("a number of processes", 1, MAX_PROCESSES, 4).optional().register(docs, {
      description:
        "The number of application processes on each server. `processes` × `threads` determines how many [concurrent requests](capacity.md#workers) a server handles",
      default: "sized for the server; `2` if `threads` is set",
      limits: "not for Java; `processes` × `threads` is at least 2",
      effect: STARTUP_EFFECT,
    }),
    threads: wholeNumber("a number of threads", 1, MAX_THREADS, 12).optional().register(docs, {
      description: "The number of threads per process. Each thread handles one request at a time",
      default: "sized for the server; `12` if `processes` is set",
      limits: "not for PHP",
      effect: STARTUP_EFFECT,
    }),
    port: portSchema(8080).default(DEFAULT_APP_PORT).register(docs, {
      description: "The port on which the servers receive requests from the load balancers",
      limits: "not 22, 920 or 9201; with `static`, also not 9202",
      effect:
        "restart: Each application server listens on the new port and redirects the old port to it. The load balancers then switch to the new port one at a time, and the redirects are removed. The change is refused for existing `hosts`, whose firewall is not managed: add a group with the new port instead",
    }),
    perDatacenter: perDatacenterSchema(wholeNumber("a number of servers", 0, 20, 1), "a number of servers")
      .default(1)
      .register(docs, {
        description:
          "The number of servers in each datacenter, as one number or a map by datacenter. A map may [leave out datacenters](change-a-cluster.md#small-groups)",
        limits: "0 to 20; at least one server in all",
        effect:
          "come and go: New servers copy the current release from another server of the group before they receive requests. A run must keep at least one of the group's servers",
      }),
    ...buildServerSchemaFields("the group's servers", { resizing: "Servers are drained and resized one at a time" }),
    slots: listOf(wholeNumber("a slot", 1, MAX_ADDRESS_SLOTS, 1), "slots", "[1]")
      .optional()
      .register(docs, {
        description:
          "A list of the group's address slots. Each slot has addresses for ten servers per datacenter, and the slots are filled in order",
        default: "the deployed slots; for a new group, the lowest free slots",
        limits: `1 to ${MAX_ADDRESS_SLOTS}, unique; cannot be changed after creation`,
        effect:
          "refused: A group's slot numbers determine its servers' IP addresses, and cannot be changed after creation",
      }),
    serversNamed: text("the name prefix of the group's servers", "app").optional().register(docs, {
      description:
        "The prefix of the group's server names. When you rename a group, set this key to its original name to keep its servers",
      default: "the group's name",
      limits: "a valid group name that no other group uses",
      effect:
        "refused: Server names cannot be changed after creation. When you rename an application group, set `serversNamed` to the old name to keep its servers",
    }),
    release: text("the path of a folder or an archive with the application", "./shop").optional().register(docs, {
      description:
        "The folder or archive that `pulumi up` deploys, relative to the stack file, or a [container image](containers.md) or the folder of its Dockerfile",
      default: "none: the servers run a sample application until you deploy manually",
      limits: "a folder, `.tar`, `.tar.gz`, `.tgz`, `.zip`, `.war` or `.jar`",
      effect:
        "restart: Application servers drain and switch to the new release one at a time. If the release fails to load or respond, that server keeps the old release and `pulumi up` stops. If `release` is removed, servers keep their current release",
    }),
    keepReleases: wholeNumber("a number of releases", 2, 100, 10).optional().register(docs, {
      description: "The number of deployed releases that each server keeps for [rollbacks](deploy.md#roll-back)",
      default: "`5`",
      effect:
        "reload: Nothing restarts. If `keepReleases` is lowered, each server immediately deletes its oldest application releases, except the current and the previous one",
    }),
    ...appOptionsSchema.shape,
    workers: mapOf(
      workerSchema,
      "a map of commands that run in addition to the application",
      '{ queue: "php artisan queue:work" }',
    )
      .optional()
      .register(docs, {
        description:
          "A [background worker](workers.md) for each server, such as `php artisan queue:work`, or a map of the keys below",
        limits: "one line; needs `release`; the name consists of lowercase letters, digits and hyphens",
        effect: WORKER_EFFECT,
      }),
    migrate: text("a command", "php artisan migrate --force").optional().register(docs, {
      description:
        "A database migration command. One server runs it in the folder of each new release, before any server switches to that release",
      limits: "one line; must finish within 10 minutes; needs `release`",
      effect: "nothing: The new migration command first runs when the next application release is deployed",
    }),
    environment: mapOf(
      text("a setting of the application", "production"),
      "a map of environment variables",
      "{ RAILS_ENV: production }",
    )
      .optional()
      .register(docs, {
        description:
          "An environment variable of the application. It overrides a [provided variable](deploy.md#environment-variables) of the same name. `${NAME}` [refers to](deploy.md#refer-to-other-variables) a provided variable or a secret",
        limits: "one line; not `LISTEN_ADDRESS`, `LISTEN_PORT` or `RELEASE`",
        effect: VARIABLE_EFFECT,
      }),
    secrets: mapOf(
      secret("a setting of the application, as a secret,"),
      "a map of environment variables that are secrets",
      "{ SECRET_KEY_BASE: { secure: … } }",
      { hidden: true },
    )
      .optional()
      .register(docs, {
        description:
          "An environment variable with a **secret** value. Set it with `pulumi config set --secret --path 'ha-cluster:appServers.app.secrets.SECRET_KEY_BASE' <FILE`",
        limits: "one line",
        effect: VARIABLE_EFFECT,
      }),
    uses: listOf(text("the name of a store", "redis"), "stores").default([]).register(docs, {
      description:
        "A list of the [stores](#stores) that the application uses. For each store, it gets the variables `NAME_HOST`, `NAME_PORT`, `NAME_PASSWORD` and, except for Redis, `NAME_USER`",
      limits: "defined in `stores`; not with `hosts`",
      effect:
        "restart: Once the data stores are healthy, applications restart one at a time with the stores' connection settings in their environment",
    }),
    shared: listOf(text("the path of a folder in the release", "wp-content/uploads"), "folders")
      .optional()
      .register(docs, {
        description:
          "A list of writable folders, relative to the release, that the group's servers keep on the [shared storage](storage.md)",
        limits: "needs `storage`; not nested; not with `hosts`",
        effect:
          "restart: Applications drain and restart one at a time. The existing files of a new shared folder are copied to the storage, and the files of a removed folder stay on the storage. To remove the key, deploy `shared: []` first",
      }),
    readsPasswordFile: booleanSchema().default(false).register(docs, {
      description:
        "Set `true` if the application reads the database password from the file in `DATABASE_PASSWORD_FILE` each time it connects. `DATABASE_PASSWORD` is then not set, and a password rotation does not restart the application",
      limits: "not with `hosts` or PostgreSQL",
      effect:
        "restart: Applications restart one at a time with `DATABASE_PASSWORD_FILE` instead of `DATABASE_PASSWORD`, or the reverse. The release must read that variable, and can be deployed in the same run",
    }),
    addresses: listOf(text("an IPv4 address", "198.51.100.31"), "IPv4 addresses", "[198.51.100.31, 198.51.100.32]")
      .optional()
      .register(docs, {
        description: "A list of application servers that receive traffic, but that ha-cluster does not manage",
        limits:
          "IPv4 addresses, including loopback, or fully qualified [DNS names](load-balancing.md#servers-that-ha-cluster-does-not-manage)",
        effect:
          "handover: Only the load balancers are reconfigured. [Switching a group between `addresses` and `hosts`](change-a-cluster.md#change-existing-application-hosts) takes one `pulumi up`",
      }),
    hosts: mapOf(applicationHostSchema, "a map of hosts by name", "{ web1: { datacenter: dc1, … } }").optional(),
  }),
  "a map of groups of application servers by name",
  "{ app: { perDatacenter: 1 } }",
);
