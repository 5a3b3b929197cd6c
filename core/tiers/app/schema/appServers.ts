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
import { appOptionsSchema } from "../options.ts";

const WORKER_EFFECT = "reload: The worker restarts";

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
        description: "Set `true` to run the worker [on one elected server](jobs.md#run-a-worker-on-one-server)",
        default: "`false`",
        effect: "reload",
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
      effect: "refused: Add a group instead. Only `python`, `node` and `static` can replace each other",
    }),
    processes: wholeNumber("a number of processes", 1, MAX_PROCESSES, 4).optional().register(docs, {
      description: "The number of [application processes](capacity.md#concurrent-requests) on each server",
      default: "sized for the server; `2` if `threads` is set",
      limits: "not for Java; `processes` × `threads` is at least 2",
      effect: "restart",
    }),
    threads: wholeNumber("a number of threads", 1, MAX_THREADS, 12).optional().register(docs, {
      description: "The number of threads per process",
      default: "sized for the server; `12` if `processes` is set",
      limits: "not for PHP",
      effect: "restart",
    }),
    port: portSchema(8080).default(DEFAULT_APP_PORT).register(docs, {
      description: "The port on which the servers receive requests",
      limits: "not 22, 920 or 9201; with `static`, also not 9202",
      effect: "restart: Refused on existing hosts",
    }),
    perDatacenter: perDatacenterSchema(wholeNumber("a number of servers", 0, 20, 1), "a number of servers")
      .default(1)
      .register(docs, {
        description:
          "The number of servers in each datacenter, as one number or a map by datacenter. A map may [leave out datacenters](change-a-cluster.md#small-groups)",
        limits: "0 to 20; at least one server in all",
        effect: "come and go: One of the group's servers must stay",
      }),
    ...buildServerSchemaFields(),
    slots: listOf(wholeNumber("a slot", 1, MAX_ADDRESS_SLOTS, 1), "slots", "[1]")
      .optional()
      .register(docs, {
        description: "A list of the group's address slots, each for ten servers per datacenter",
        default: "the deployed slots; for a new group, the lowest free slots",
        limits: `1 to ${MAX_ADDRESS_SLOTS}, unique`,
        effect: "refused",
      }),
    serversNamed: text("the name prefix of the group's servers", "app").optional().register(docs, {
      description: "The prefix of the servers' names, which must stay when you rename the group",
      default: "the group's name",
      limits: "a valid group name that no other group uses",
      effect: "refused",
    }),
    release: text("the path of a folder or an archive with the application", "./shop").optional().register(docs, {
      description:
        "The folder, archive or [container image](containers.md) to deploy. Paths are relative to the stack file",
      default: "none: the servers run a sample application until you deploy manually",
      limits: "a folder, `.tar`, `.tar.gz`, `.tgz`, `.zip`, `.war` or `.jar`",
      effect: "restart: Removing it keeps the current release",
    }),
    keepReleases: wholeNumber("a number of releases", 2, 100, 10).optional().register(docs, {
      description:
        "The number of deployed releases that each server keeps for [rollbacks](deploy.md#run-commands-read-logs-and-roll-back)",
      default: "`5`",
      effect: "reload: A lower value deletes releases at once",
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
          "A [background worker](jobs.md#background-workers) for each server, such as `php artisan queue:work`, or a map of the keys below",
        limits: "one line; needs `release`; the name consists of lowercase letters, digits and hyphens",
        effect: WORKER_EFFECT,
      }),
    migrate: text("a command", "php artisan migrate --force").optional().register(docs, {
      description: "A command that one server runs in each new release, before any switches to it",
      limits: "one line; must finish within 10 minutes; needs `release`",
      effect: "nothing",
    }),
    environment: mapOf(
      text("a setting of the application", "production"),
      "a map of environment variables",
      "{ RAILS_ENV: production }",
    )
      .optional()
      .register(docs, {
        description: "An [environment variable](deploy.md#environment-variables)",
        limits: "one line; not `LISTEN_ADDRESS`, `LISTEN_PORT` or `RELEASE`",
        effect: "restart",
      }),
    secrets: mapOf(
      secret("a setting of the application, as a secret,"),
      "a map of environment variables that are secrets",
      "{ SECRET_KEY_BASE: { secure: … } }",
      { hidden: true },
    )
      .optional()
      .register(docs, {
        description: "An environment variable; **secret**",
        limits: "one line",
        effect: "restart",
      }),
    uses: listOf(text("the name of a store", "redis"), "stores").default([]).register(docs, {
      description: "A list of the [stores](stores.md) whose variables the application gets",
      limits: "defined in `stores`; not with `hosts`",
      effect: "restart",
    }),
    shared: listOf(text("the path of a folder in the release", "wp-content/uploads"), "folders")
      .optional()
      .register(docs, {
        description:
          "A list of writable folders, relative to the release, that the group's servers keep on the [shared storage](storage.md)",
        limits: "needs `storage`; not nested; not with `hosts`",
        effect: "restart: Deploy `[]` before you remove it",
      }),
    readsPasswordFile: booleanSchema().default(false).register(docs, {
      description:
        "Set `true` if the application reads `DATABASE_PASSWORD_FILE` for each connection, instead of `DATABASE_PASSWORD`, so that a rotation needs no restart",
      limits: "not with `hosts` or PostgreSQL",
      effect: "restart",
    }),
    addresses: listOf(text("an IPv4 address", "198.51.100.31"), "IPv4 addresses", "[198.51.100.31, 198.51.100.32]")
      .optional()
      .register(docs, {
        description: "A list of application servers that receive traffic, but that ha-cluster does not manage",
        limits:
          "IPv4 addresses, including loopback, or fully qualified [DNS names](existing-hosts.md#servers-that-ha-cluster-does-not-manage)",
        effect: "handover: Replacing it with `hosts` needs other machines",
      }),
    hosts: mapOf(applicationHostSchema, "a map of hosts by name", "{ web1: { datacenter: dc1, … } }").optional(),
  }),
  "a map of groups of application servers by name",
  "{ app: { perDatacenter: 1 } }",
);
