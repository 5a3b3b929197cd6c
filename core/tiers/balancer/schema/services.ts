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

const REQUEST_TIMEOUT_EFFECT =
  "restart: The load balancers hand over. If the longest value among a group's services changes, its applications drain and restart one at a time";

const timeoutSecondsSchema = (example: number) => wholeNumber("a number of seconds", 1, 86_400, example);

const healthCheck = z
  .union([
    text("the path of the health check", "/healthz"),
    z.strictObject({
      path: text("the path of the health check", "/healthz").optional().register(docs, {
        description:
          "The URL path of the health check. If a path is set, even `/healthz`, HTTP 401, 403 and 404 count as failures",
        default: "`/healthz`",
        limits: "starts with `/`",
        effect:
          "handover: Application servers that fail the health check at the new path are taken out of rotation; see `healthCheck`",
      }),
      host: text("the Host header of the health check", "www.example.com").optional().register(docs, {
        description:
          "The `Host` header of the check. Some applications reject unknown host names, as Django does with `ALLOWED_HOSTS`",
        default:
          "the alphabetically first exact name in `hosts`; otherwise the first name in the certificate; otherwise the VIP's address",
        effect:
          "handover: Application servers that fail the health check with the new Host header are taken out of rotation; see `healthCheck`",
      }),
      status: wholeNumber("an HTTP status code", 200, 599, 200).optional().register(docs, {
        description: "The expected HTTP status",
        default: "200 to 399; without `path`, also 401, 403 and 404",
        effect:
          "handover: Application servers that do not return the expected HTTP status are taken out of rotation; see `healthCheck`",
      }),
      send: patternStringSchema(/^[^\0]{1,400}$/, "text of up to 400 characters", '"PING\\r\\n"')
        .optional()
        .register(docs, {
          description: 'The text that a TCP health check sends, including any line ending: `"PING\\r\\n"`',
          limits: "not with `path`, `host` or `status`",
          effect: "handover: See `healthCheck`",
        }),
      expect: patternStringSchema(/^[^\0]{1,400}$/, "text of up to 400 characters", "PONG")
        .optional()
        .register(docs, {
          description: "The text that the response to a TCP health check must contain",
          limits: "not with `path`, `host` or `status`",
          effect: "handover: See `healthCheck`",
        }),
      interval: wholeNumber("a number of seconds", 1, 30, 5).optional().register(docs, {
        description: "Seconds from the end of one health check to the start of the next",
        default: "`1`",
        effect: "handover: With a longer health check interval, rollouts wait longer for each application server",
      }),
      timeout: wholeNumber("a number of seconds", 1, 30, 10).optional().register(docs, {
        description: "Seconds to wait for the health check response, once connected",
        default: "`4`",
        effect: "handover: The new health check timeout is refused if no application server responds within it",
      }),
      rise: wholeNumber("a number of checks", 1, 5, 3).optional().register(docs, {
        description: "Consecutive successful checks that put a server back into rotation",
        default: "`2`",
        effect:
          "handover: If more successful health checks are required, rollouts wait longer for each application server",
      }),
      fall: wholeNumber("a number of checks", 1, 5, 3).optional().register(docs, {
        description: "Consecutive failed checks that take a server out of rotation",
        default: "`2`",
        effect:
          "handover: If more failed health checks are required, an application server drains longer before it is stopped",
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
      effect: "handover: Clients that still connect to the old HTTP port get no response",
    }),
    https: portSchema(443).optional().register(docs, {
      description:
        "The HTTPS port. The load balancer terminates TLS 1.2 or newer, with X25519 or P-256 key exchange, or on Debian 13 the post-quantum X25519MLKEM768",
      limits: "needs `certificate`",
      effect: "handover: Clients that still connect to the old HTTPS port get no response",
    }),
    tcp: portSchema(5672).optional().register(docs, {
      description: "The port of a plain TCP service",
      limits: "cannot be combined with keys that apply only to HTTP",
      effect: "handover: Clients that still connect to the old TCP port get no response",
    }),
    sni: listOf(text("the name of a host", "shop.example.com"), "host names").optional().register(docs, {
      description:
        "A list of the host names whose [TLS connections are passed through](load-balancing.md#tls-passthrough) to this service. `*.example.com` matches all subdomains",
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
      description: "The name of the application server group that handles the service's requests",
      default: "the only group; **required** if there are several",
      limits: "defined in `appServers`",
      effect:
        "handover: A service can only switch to an application group that has a deployed server. Add a new group, run `pulumi up` and deploy the application to it first",
    }),
    healthCheck: healthCheck.optional().register(docs, {
      description:
        "The [health check](deploy.md#health-checks) request, sent to each application server. A server that fails it is taken out of rotation. The value is a path, `tcp` (only connect), `none` (only for a group with `addresses`), or a map with the keys below",
      default: "`/healthz`, where 401, 403 and 404 also count as healthy; for a TCP service, `tcp`",
      effect:
        "handover: Application servers that fail the new health check are taken out of rotation. The change is refused if all of them fail. The health check and the application release can change together",
    }),
    hosts: listOf(text("the name of a host", "shop.example.com"), "host names").optional().register(docs, {
      description: "A list of the host names to serve. `*.example.com` matches all subdomains",
      default: "all names that no other service matches",
      effect: "handover: HTTP requests for a removed host name go to another matching service or get a 404",
    }),
    paths: listOf(text("a path", "/api"), "paths").optional().register(docs, {
      description: "A list of the paths to serve, each including everything below it",
      default: "all paths that no other service matches",
      limits: "each starts with `/`",
      effect: "handover: HTTP requests for a removed URL path go to another matching service or get a 404",
    }),
    redirect: booleanSchema().optional().register(docs, {
      description: "Whether HTTP requests are [redirected to the HTTPS port](load-balancing.md#redirect-to-https)",
      default: "for the names in the certificate, unless it is self-signed",
      limits: "needs `http` and `https`; always on with `basicAuth`",
      effect: "handover",
    }),
    timeouts: section("a map of timeouts in seconds", "{ server: 300 }", {
      server: timeoutSecondsSchema(300).optional().register(docs, {
        description:
          "Seconds that the application may take to start its response, or pause within it. A client that has received no response by then gets a 504",
        default: "`60`",
        effect: REQUEST_TIMEOUT_EFFECT,
      }),
      tunnel: timeoutSecondsSchema(7200).optional().register(docs, {
        description:
          "Seconds that a WebSocket or plain TCP connection may be idle in both directions. A [handover](fail-over.md#planned-handover) closes such connections after ten minutes",
        default: "`3600`",
        effect: "handover",
      }),
      queue: timeoutSecondsSchema(120).optional().register(docs, {
        description:
          "Seconds that a request may wait for a free worker or connection slot before the client gets a 503. Services that share the workers of a group get the longest of their values",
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
          "Concurrent connections from one load balancer to one server, including WebSockets (HAProxy's `maxconn`). Further requests wait on the load balancer, instead of in the server's own queue. See [long-lived connections](capacity.md#long-lived-connections)",
        default: "no limit on the load balancer",
        limits: "1 to 20000, or `unlimited`",
        effect: "handover: Changing the per-server connection limit does not close open connections",
      }),
    maxUploadsPerClient: wholeNumber("a number of uploads", 1, 20_000, 16).optional().register(docs, {
      description:
        "Concurrent requests with a body over 8 kB from one client. Further uploads get a 429. See [slow uploads](security.md#slow-uploads)",
      default: "no limit",
      limits: "no effect before HAProxy 2.4",
      effect: "handover: Changing the per-client upload limit does not interrupt uploads in progress",
    }),
    underscoresInHeaders: booleanSchema().optional().register(docs, {
      description:
        "Whether to forward [headers whose names contain underscores](#forwarding-headers), or any other character except letters, digits and hyphens",
      default: "`false`",
      effect: "handover: `underscoresInHeaders` has no effect with HAProxy older than 2.4",
    }),
    trustedProxies: networkList().optional().register(docs, {
      description:
        "A list of the networks of a CDN or another upstream proxy whose [forwarding headers](#forwarding-headers) are trusted",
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
    effect: "handover: Changing the per-client connection limit does not close open connections",
  }),
  unlimited: networkList().default([]).register(docs, {
    description:
      "A list of networks that are exempt from `clients.connections`, `maxUploadsPerClient` and `rateLimit`, such as a large office behind one address. Networks in `trustedProxies` are always exempt from the first two",
    effect: "handover",
  }),
  abortOnClose: booleanSchema().default(true).register(docs, {
    description:
      "Whether an HTTP request is aborted when its client closes the connection (HAProxy's `abortonclose`). Set `false` for clients that close their sending side before they read the response",
    limits:
      "no effect on plain TCP, or on [requests for a thread](capacity.md#overload); HAProxy 2.2 on Debian 11 keeps the connection to the server open",
    effect: "handover",
  }),
}).prefault({});
