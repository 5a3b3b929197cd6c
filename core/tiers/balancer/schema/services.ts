import { z } from "zod";
import {
  booleanSchema,
  docs,
  fieldDescriptions,
  listOf,
  mapOf,
  networkList,
  patternStringSchema,
  portSchema,
  section,
  text,
  wholeNumber,
} from "../../../base/fields.ts";
import { backendOptionsSchema } from "./haproxy.ts";

const REQUEST_TIMEOUT_EFFECT = "restart: Only a handover, unless the group's longest value changes";

const timeoutSecondsSchema = (example: number) => wholeNumber("a number of seconds", 1, 86_400, example);

const healthCheck = z
  .union([
    text("the path of the health check", "/healthz"),
    z.strictObject({
      path: text("the path of the health check", "/healthz").optional().register(docs, {
        description: "The path to request. Once it is set, 401, 403 and 404 count as failures",
        default: "`/healthz`",
        limits: "starts with `/`",
        effect: "handover",
      }),
      host: text("the Host header of the health check", "www.example.com").optional().register(docs, {
        description: "The `Host` header of the check",
        default:
          "the alphabetically first exact name in `hosts`; otherwise the first name in the certificate; otherwise the VIP's address",
        effect: "handover",
      }),
      status: wholeNumber("an HTTP status code", 200, 599, 200).optional().register(docs, {
        description: "The expected HTTP status",
        default: "200 to 399; without `path`, also 401, 403 and 404",
        effect: "handover",
      }),
      send: patternStringSchema(/^[^\0]{1,400}$/, "text of up to 400 characters", '"PING\\r\\n"')
        .optional()
        .register(docs, {
          description: 'The text that a TCP health check sends, including any line ending: `"PING\\r\\n"`',
          limits: "not with `path`, `host` or `status`",
          effect: "handover",
        }),
      expect: patternStringSchema(/^[^\0]{1,400}$/, "text of up to 400 characters", "PONG")
        .optional()
        .register(docs, {
          description: "The text that the response to a TCP health check must contain",
          limits: "not with `path`, `host` or `status`",
          effect: "handover",
        }),
      interval: wholeNumber("a number of seconds", 1, 30, 5).optional().register(docs, {
        description: "Seconds between checks",
        default: "`1`",
        effect: "handover",
      }),
      timeout: wholeNumber("a number of seconds", 1, 30, 10).optional().register(docs, {
        description: "Seconds to wait for the response, once connected",
        default: "`4`",
        effect: "handover",
      }),
      rise: wholeNumber("a number of checks", 1, 5, 3).optional().register(docs, {
        description: "Consecutive successful checks that put a server back into rotation",
        default: "`2`",
        effect: "handover",
      }),
      fall: wholeNumber("a number of checks", 1, 5, 3).optional().register(docs, {
        description: "Consecutive failed checks that take a server out of rotation",
        default: "`2`",
        effect: "handover",
      }),
    }),
  ])
  .register(fieldDescriptions, {
    what: "the path of the health check, `tcp`, `none`, or a map with `path`, `host`, `status`, `send`, `expect`, `interval`, `timeout`, `rise` and `fall`",
    example: "/healthz",
  });

export const servicesSchema = mapOf(
  section("a map that describes the service", "{ http: 80, servers: app }", {
    vips: z
      .union([text("the name of a VIP", "www"), z.array(text("the name of a VIP", "www"))])
      .register(fieldDescriptions, { what: "a VIP name or a list of VIP names", example: "[www]" })
      .optional()
      .register(docs, {
        description: "The name of a VIP to listen on, or a list of names",
        default: "all VIPs",
        limits: "defined in `vips`",
        effect: "handover",
      }),
    http: portSchema(80).optional().register(docs, {
      description: "The HTTP port",
      effect: "handover",
    }),
    https: portSchema(443).optional().register(docs, {
      description: "The HTTPS port, with TLS 1.2 or newer and X25519, P-256 or, on Debian 13, X25519MLKEM768",
      limits: "needs `certificate`",
      effect: "handover",
    }),
    tcp: portSchema(5672).optional().register(docs, {
      description: "The port of a plain TCP service",
      limits: "cannot be combined with keys that apply only to HTTP",
      effect: "handover",
    }),
    sni: listOf(text("the name of a host", "shop.example.com"), "host names").optional().register(docs, {
      description: "A list of the host names or wildcards whose TLS connections are passed through",
      default: "all connections that no other service matches",
      limits: "needs `tcp`",
      effect: "handover",
    }),
    certificate: text("the name of a certificate", "www").optional().register(docs, {
      description: "The name of the HTTPS certificate",
      limits: "defined in `certificates`",
      effect: "handover",
    }),
    servers: text("the name of a group under `appServers`", "app").optional().register(docs, {
      description: "The application group that gets the traffic",
      default: "the only group; **required** if there are several",
      limits: "defined in `appServers`",
      effect: "handover: The group must already be deployed",
    }),
    healthCheck: healthCheck.optional().register(docs, {
      description:
        "The [health check](deploy.md#health-checks): a path, `tcp`, `none` (only with `addresses`), or a map of the keys below",
      default: "`/healthz`, where 401, 403 and 404 also count as healthy; for a TCP service, `tcp`",
      effect: "handover: Refused if all servers fail the new check",
    }),
    hosts: listOf(text("the name of a host", "shop.example.com"), "host names").optional().register(docs, {
      description: "A list of the host names to serve. `*.example.com` matches all subdomains",
      default: "all names that no other service matches",
      effect: "handover",
    }),
    paths: listOf(text("a path", "/api"), "paths").optional().register(docs, {
      description: "A list of the paths to serve, each including everything below it",
      default: "all paths that no other service matches",
      limits: "each starts with `/`",
      effect: "handover",
    }),
    redirect: booleanSchema().optional().register(docs, {
      description: "Whether HTTP requests are [redirected to the HTTPS port](load-balancing.md#redirect-to-https)",
      default: "for the names in the certificate, unless it is self-signed",
      limits: "needs `http` and `https`; always on with `basicAuth`",
      effect: "handover",
    }),
    timeouts: section("a map of timeouts in seconds", "{ server: 300 }", {
      server: timeoutSecondsSchema(300).optional().register(docs, {
        description: "Seconds that the application may be silent before or within its response",
        default: "`60`",
        effect: REQUEST_TIMEOUT_EFFECT,
      }),
      tunnel: timeoutSecondsSchema(7200).optional().register(docs, {
        description: "Seconds that a WebSocket or TCP connection may be idle",
        default: "`3600`",
        effect: "handover",
      }),
      queue: timeoutSecondsSchema(120).optional().register(docs, {
        description:
          "Seconds that a request may be [queued](capacity.md#overload). A group's services share their longest value",
        default: "`30`",
        effect: REQUEST_TIMEOUT_EFFECT,
      }),
    }).optional(),
    maxConnectionsPerServer: z
      .union([wholeNumber("a number of connections", 1, 20_000, 200), z.literal("unlimited")])
      .register(fieldDescriptions, {
        what: "a number of connections from 1 to 20000, or `unlimited`",
        example: "200",
      })
      .optional()
      .register(docs, {
        description:
          "Concurrent connections from one load balancer to one server, including WebSockets. Further requests [wait](capacity.md#overload) there",
        default: "no limit on the load balancer",
        limits: "1 to 20000, or `unlimited`",
        effect: "handover",
      }),
    maxUploadsPerClient: wholeNumber("a number of uploads", 1, 20_000, 16).optional().register(docs, {
      description: "Concurrent requests with a body over 8 kB from one client. Further ones get a 429",
      default: "no limit",
      limits: "no effect before HAProxy 2.4",
      effect: "handover",
    }),
    underscoresInHeaders: booleanSchema().optional().register(docs, {
      description: "Whether to forward headers whose names contain more than letters, digits and hyphens",
      default: "`false`",
      effect: "handover",
    }),
    trustedProxies: networkList().optional().register(docs, {
      description:
        "A list of the networks of a CDN or proxy whose [forwarding headers](load-balancing.md#forwarding-headers) are trusted",
      default: "`[]`",
      limits: "must not cover all addresses",
      effect: "handover",
    }),
    ...backendOptionsSchema.shape,
  }),
  "a map of services by name",
  "{ web: { http: 80, servers: app } }",
);

export const clientLimitsSchema = section("a map of per-client limits", "{ connections: 1000 }", {
  connections: wholeNumber("a number of connections", 10, 20_000, 1000).default(1000).register(docs, {
    description:
      "Concurrent connections per client, counted separately for HTTP, HTTPS and each TCP port. Further connections are closed immediately",
    effect: "handover",
  }),
  unlimited: networkList().default([]).register(docs, {
    description:
      "A list of networks that are exempt from `connections`, `maxUploadsPerClient` and `rateLimit`. `trustedProxies` are exempt from the first two",
    effect: "handover",
  }),
  abortOnClose: booleanSchema().default(true).register(docs, {
    description:
      "Whether an HTTP request is aborted when its client closes the connection. Set `false` for clients that half-close",
    limits:
      "no effect on plain TCP, or on [requests for a thread](capacity.md#overload); HAProxy 2.2 on Debian 11 keeps the connection to the server open",
    effect: "handover",
  }),
}).prefault({});
