import { z } from "zod";
import { fields, port, text, wholeNumber, yesNo } from "../../base/fields";

const seconds = (example: number) => wholeNumber("a number of seconds", 1, 86_400, example);

const healthCheck = z
  .union([
    text("the path of the health check", "/healthz"),
    z.strictObject({
      path: text("the path of the health check", "/healthz").optional(),
      host: text("the Host header of the health check", "www.example.com").optional(),
      status: wholeNumber("an HTTP status code", 200, 599, 200).optional(),
      interval: wholeNumber("a number of seconds", 1, 30, 5).optional(),
      timeout: wholeNumber("a number of seconds", 1, 30, 10).optional(),
      rise: wholeNumber("a number of checks", 1, 5, 3).optional(),
      fall: wholeNumber("a number of checks", 1, 5, 3).optional(),
    }),
  ])
  .register(fields, {
    what: "the path of the health check, or a map with `path`, `host`, `status`, `interval`, `timeout`, `rise` and `fall`",
    example: "/healthz",
  });

export const servicesSchema = z
  .record(
    z.string(),
    z
      .strictObject({
        vips: z
          .union([text("the name of a VIP", "www"), z.array(text("the name of a VIP", "www"))])
          .register(fields, { what: "a VIP name or a list of VIP names", example: "[www]" })
          .optional(),
        http: port(80).optional(),
        https: port(443).optional(),
        tcp: port(5672).optional(),
        certificate: text("the name of a certificate", "www").optional(),
        servers: text("the name of a group under `appServers`", "app").optional(),
        healthCheck: healthCheck.optional(),
        hosts: z
          .array(text("the name of a host", "shop.example.com"))
          .register(fields, { what: "a list of host names", example: "[shop.example.com]" })
          .optional(),
        paths: z
          .array(text("a path", "/api"))
          .register(fields, { what: "a list of paths", example: "[/api]" })
          .optional(),
        redirect: yesNo().optional(),
        timeouts: z
          .strictObject({
            server: seconds(300).optional(),
            tunnel: seconds(7200).optional(),
            queue: seconds(120).optional(),
          })
          .register(fields, { what: "a map of timeouts in seconds", example: "{ server: 300 }" })
          .optional(),
        maxConnectionsPerServer: z
          .union([wholeNumber("a number of connections", 1, 20_000, 200), z.literal("unlimited")])
          .register(fields, { what: "a number of connections from 1 to 20000, or `unlimited`", example: "200" })
          .optional(),
        maxUploadsPerClient: wholeNumber("a number of uploads", 1, 20_000, 16).optional(),
        underscoresInHeaders: yesNo().optional(),
        trustedProxies: z
          .array(text("a network", "203.0.113.0/24"))
          .register(fields, { what: "a list of networks", example: "[203.0.113.0/24]" })
          .optional(),
      })
      .register(fields, { what: "a map that describes the service", example: "{ http: 80, servers: app }" }),
  )
  .register(fields, { what: "a map of services by name", example: "{ web: { http: 80, servers: app } }" });
