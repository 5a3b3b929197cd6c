import { z } from "zod";
import { fields, flavor, image, perDatacenter, port, secret, text, wholeNumber, yesNo } from "../../base/fields";
import { EXISTING_HOST_KEYS } from "../../base/host";

/** More than fit into the largest internal network. */
const MAX_SLOTS = 2200;

/** The number of concurrent requests that Apache accepts in front of PHP. */
const MAX_PROCESSES = 400;

/** Each thread needs a client socket and a database connection, and a process may open 1024 files. */
const MAX_THREADS = 400;

export const appServersSchema = z
  .record(
    z.string(),
    z
      .strictObject({
        runtime: text("the name of a runtime", "python").default("python"),
        processes: wholeNumber("a number of processes", 1, MAX_PROCESSES, 4).optional(),
        threads: wholeNumber("a number of threads", 1, MAX_THREADS, 12).optional(),
        port: port(8080).default(8080),
        perDatacenter: perDatacenter(wholeNumber("a number of servers", 1, 20, 1), "a number of servers", "1").default(
          1,
        ),
        flavor: flavor().default("m1.small"),
        image: image().optional(),
        slots: z
          .array(wholeNumber("a slot", 1, MAX_SLOTS, 1))
          .register(fields, { what: "a list of slots", example: "[1]" })
          .optional(),
        serverNamePrefix: text("the name prefix of the group's servers", "app").optional(),
        release: text("the path of a folder or an archive with the application", "./shop").optional(),
        keepReleases: wholeNumber("a number of releases", 2, 100, 10).optional(),
        workers: z
          .record(z.string(), text("a command", "php artisan queue:work"))
          .register(fields, {
            what: "a map of commands that run in addition to the application",
            example: '{ queue: "php artisan queue:work" }',
          })
          .optional(),
        migrate: text("a command", "php artisan migrate --force").optional(),
        environment: z
          .record(z.string(), text("a setting of the application", "production"))
          .register(fields, { what: "a map of environment variables", example: "{ RAILS_ENV: production }" })
          .optional(),
        secrets: z
          .record(z.string(), secret("a setting of the application, as a secret,", "{ secure: … }"))
          .register(fields, {
            what: "a map of environment variables that are secrets",
            example: "{ SECRET_KEY_BASE: { secure: … } }",
            hidden: true,
          })
          .optional(),
        uses: z
          .array(text("the name of a store", "redis"))
          .register(fields, { what: "a list of stores", example: "[redis]" })
          .default([]),
        readsPasswordFile: yesNo().default(false),
        addresses: z
          .array(text("an IPv4 address", "198.51.100.31"))
          .register(fields, { what: "a list of IPv4 addresses", example: "[198.51.100.31, 198.51.100.32]" })
          .optional(),
        hosts: z
          .record(
            z.string(),
            z
              .strictObject({ datacenter: text("the name of a datacenter", "dc1"), ...EXISTING_HOST_KEYS })
              .register(fields, {
                what: "a map that describes the host",
                example: '{ datacenter: dc1, internal: 198.51.100.31, user: ops, hostKey: "ssh-ed25519 AAAA…" }',
              }),
          )
          .register(fields, { what: "a map of hosts by name", example: "{ web1: { datacenter: dc1, … } }" })
          .optional(),
      })
      .register(fields, { what: "a map that describes the group", example: "{ perDatacenter: 1 }" }),
  )
  .register(fields, {
    what: "a map of groups of application servers by name",
    example: "{ app: { perDatacenter: 1 } }",
  });
