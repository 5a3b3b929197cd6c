import { z } from "zod";
import {
  booleanSchema,
  describeField,
  docs,
  fieldDescriptions,
  listOf,
  mapOf,
  multilineStringSchema,
  networkList,
  patternStringSchema,
  secret,
  section,
  text,
  wholeNumber,
} from "../../../base/fields.ts";

const PROTOCOL_EFFECT = "handover: Servers must accept both protocols meanwhile";

/* The keys that select HAProxy features; see docs/load-balancing.md. */

function oneOf<const T extends string>(...values: [T, ...T[]]) {
  return describeField(z.enum(values), { what: `one of ${values.join(", ")}`, example: values[0] }).optional();
}

const lineList = (example: string) => listOf(text("a line of haproxy.cfg", example), "haproxy.cfg lines").optional();
const hostName = () => patternStringSchema(/^\w[\w-]*(\.[\w-]+)*$/, "a host name", "www.example.com");
const urlPath = (example: string) => patternStringSchema(/^\/[\w.~/-]*$/, "a URL path", example);

const passwordsByUser = () =>
  mapOf(secret("a password"), "a map of passwords by user", "{ ann: { secure: … } }", { hidden: true });

const headerChanges = (direction: "request" | "response") =>
  section("a map with `set` or `remove`", "{ remove: [X-Debug] }", {
    set: mapOf(text("a header value", "production"), "a map of header values by name", "{ X-Stage: production }")
      .optional()
      .register(docs, {
        description: `The value of a ${direction} header to add or replace, as literal text`,
        effect: "handover",
      }),
    remove: listOf(text("a header name", "X-Debug"), "header names")
      .optional()
      .register(docs, {
        description: `A list of the ${direction} headers to remove`,
        effect: "handover",
      }),
  }).optional();

const redirect = section("a redirect", "{ path: /old, location: /new }", {
  host: hostName().optional(),
  path: urlPath("/old").optional(),
  location: text("a URL", "https://www.example.com/new").optional(),
  prefix: text("the start of a URL", "https://www.example.com").optional(),
  code: z
    .literal([301, 302, 303, 307, 308])
    .register(fieldDescriptions, { what: "301, 302, 303, 307 or 308", example: "301" })
    .optional(),
});

const UNMANAGED_ONLY = "only for a group with `addresses`";

/** The keys of a service that configure its HAProxy backend. */
export const backendOptionsSchema = z.object({
  balance: oneOf("roundrobin", "leastconn", "source", "uri", "first").register(docs, {
    description: "The balancing algorithm",
    default: "`roundrobin`; for TCP or with `maxConnectionsPerServer`, `leastconn`",
    limits: "`roundrobin`, `leastconn`, `source`, `first` or, for HTTP, `uri`",
    effect: "handover",
  }),
  weights: mapOf(wholeNumber("a weight", 1, 256, 2), "a map of weights by server or datacenter", "{ dc1: 2 }")
    .optional()
    .register(docs, {
      description:
        "The weight of a datacenter's servers, or of a server by its ID, host name or address, which takes precedence",
      default: "`1`",
      limits: "1 to 256",
      effect: "handover",
    }),
  backupServers: listOf(text("a server or datacenter", "dc3"), "servers or datacenters").optional().register(docs, {
    description: "A list of the servers or datacenters that receive traffic only while all other servers are down",
    effect: "handover",
  }),
  cookie: patternStringSchema(/^[\w-]{1,64}$/, "a cookie name", "SERVERID")
    .optional()
    .register(docs, {
      description: "The name of a cookie that keeps every browser [on one server](load-balancing.md#stickiness)",
      default: "only visitors with a session get such a cookie",
      effect: "handover",
    }),
  httpReuse: oneOf("never", "safe", "aggressive", "always").register(docs, {
    description: "Which requests may [reuse a connection to a server](load-balancing.md#connection-reuse)",
    default:
      "`always`, but only between closely spaced requests; for a group with `addresses`, `jar` or `command`, `never`; with `grpc`, `safe`",
    limits: "`never`, `safe`, `aggressive` or `always`",
    effect: "handover",
  }),
  serverTls: section("a map with `host` and `ca`", "{ host: app.example.com }", {
    host: hostName().register(docs, {
      description: "Encrypts connections to the servers. This name is sent with SNI, and must be in their certificates",
      default: "none: no TLS",
      limits: UNMANAGED_ONLY,
      effect: PROTOCOL_EFFECT,
    }),
    ca: multilineStringSchema("a CA certificate", "the certificate in PEM format").optional().register(docs, {
      description: "The CA certificates (PEM) that the servers' certificates are verified against",
      default: "the load balancer's `ca-certificates` package",
      effect: "handover",
    }),
  }).optional(),
  sendProxy: oneOf("v1", "v2").register(docs, {
    description: "The PROXY protocol version that reports the client's address to the servers",
    limits: `\`v1\` or \`v2\`; ${UNMANAGED_ONLY}`,
    effect: PROTOCOL_EFFECT,
  }),
  grpc: booleanSchema().optional().register(docs, {
    description: "Whether to use HTTP/2 to the servers, as gRPC requires. The default health check is then `tcp`",
    default: "`false`",
    limits: UNMANAGED_ONLY,
    effect: PROTOCOL_EFFECT,
  }),
  requestHeaders: headerChanges("request"),
  responseHeaders: headerChanges("response"),
  hsts: patternStringSchema(
    /^max-age=\d+(; ?(includeSubDomains|preload))*$/i,
    "a Strict-Transport-Security value",
    "max-age=31536000; includeSubDomains",
  )
    .optional()
    .register(docs, {
      description: "The `Strict-Transport-Security` header of HTTPS responses, such as `max-age=31536000`",
      limits: "needs `https`",
      effect: "handover: To revoke it, set `max-age=0`",
    }),
  redirects: listOf(redirect, "redirects", "[{ path: /old, location: /new }]").optional().register(docs, {
    description: "A list of [redirects](load-balancing.md#redirects). The first match applies",
    effect: "handover",
  }),
  compression: booleanSchema().optional().register(docs, {
    description: "Whether to compress text responses with gzip",
    default: "`false`",
    effect: "handover",
  }),
  errorPages: mapOf(
    multilineStringSchema("an HTML page", "the page's HTML"),
    "a map of HTML pages by status",
    '{ "503": <h1>Sorry</h1> }',
  )
    .optional()
    .register(docs, {
      description: "The HTML that replaces HAProxy's own page for a status, but not the application's",
      limits: "for 403, 429, 500, 502, 503 and 504; at most 14,000 bytes",
      effect: "handover",
    }),
  maintenance: booleanSchema().optional().register(docs, {
    description: "Whether every request gets the [503 page](load-balancing.md#maintenance-pages)",
    default: "`false`",
    effect: "handover",
  }),
  maintenanceAllow: networkList().optional().register(docs, {
    description: "A list of the networks that still reach the application during maintenance",
    effect: "handover",
  }),
  allow: networkList().optional().register(docs, {
    description:
      "A list of the only IPv4 and IPv6 networks that [may use the service](load-balancing.md#access-control)",
    default: "all clients",
    effect: "handover",
  }),
  deny: networkList().optional().register(docs, {
    description: "A list of the networks that are refused, even if in `allow`",
    effect: "handover: Open connections continue for up to ten minutes",
  }),
  basicAuth: passwordsByUser().optional().register(docs, {
    description: "A user's password for HTTP basic authentication",
    limits: "a secret",
    effect: "handover",
  }),
  rateLimit: section("a map with `requests` and `period`", "{ requests: 100 }", {
    requests: wholeNumber("a number of requests", 1, 1_000_000, 100).register(docs, {
      description: "The HTTP requests or TCP connections that one client may make in `period`",
      default: "no limit",
      effect: "handover",
    }),
    period: wholeNumber("a number of seconds", 1, 3600, 10).default(10).register(docs, {
      description: "The length of the rate limit's sliding window, in seconds",
      effect: "handover",
    }),
  }).optional(),
  stats: section("a map with `path` and `users`", "{ users: { ann: { secure: … } } }", {
    path: urlPath("/haproxy-stats")
      .default("/haproxy-stats")
      .register(docs, { description: "The path of HAProxy's read-only statistics page", effect: "handover" }),
    users: passwordsByUser().register(docs, {
      description: "The password of a user who may see the statistics page",
      default: "none: no statistics page",
      limits: "a secret",
      effect: "handover",
    }),
  }).optional(),
  extraLines: section("a map of lines by section", "{ backend: [retries 5] }", {
    backend: lineList("default-server slowstart 30s").register(docs, {
      description: "A list of [raw lines](load-balancing.md#raw-lines) for the service's backend",
      effect: "handover",
    }),
    frontend: lineList("option clitcpka").register(docs, {
      description: "A list of raw lines for the frontend of a TCP service",
      effect: "handover",
    }),
  }).optional(),
});

export const haproxySchema = section("a map of HAProxy settings", "{ maxHeaderSize: 32768 }", {
  maxHeaderSize: wholeNumber("a number of bytes", 8192, 65_536, 32_768).optional().register(docs, {
    description:
      "The total bytes of a request's or response's headers. Each connection uses up to twice as much memory",
    default: "about 15,000 in HAProxy, and 8,190 in most runtimes",
    effect: "restart",
  }),
  accessLogDays: wholeNumber("a number of days", 0, 365, 30).optional().register(docs, {
    description:
      "How many days the load balancers keep the [access log](load-balancing.md#access-log). `0` turns it off",
    default: "`14`; existing hosts log to their syslog",
    limits: "on existing hosts, only `0`",
    effect: "handover: Older requests are deleted at once",
  }),
  normalizePaths: booleanSchema().default(true).register(docs, {
    description: "Whether `paths` also match [other spellings of a path](load-balancing.md#path-normalization)",
    limits: "no effect before HAProxy 2.2",
    effect: "handover",
  }),
  acceptProxyFrom: networkList().optional().register(docs, {
    description:
      "A list of the networks of proxies that always send a PROXY protocol header. `clients.connections` doesn't limit them",
    limits: "must not cover all addresses",
    effect: "handover",
  }),
  extraLines: section("a map of lines by section", "{ global: [nbthread 2] }", {
    global: lineList("nbthread 2").register(docs, {
      description: "A list of [raw lines](load-balancing.md#raw-lines) for the `global` section",
      effect: "handover",
    }),
    defaults: lineList("option log-health-checks").register(docs, {
      description: "A list of raw lines for the `defaults` section, which also applies to databases and stores",
      effect: "handover",
    }),
    http: lineList("monitor-uri /ping").register(docs, {
      description: "A list of raw lines for the frontend that all HTTP ports share",
      effect: "handover",
    }),
    https: lineList("monitor-uri /ping").register(docs, {
      description: "A list of raw lines for the frontend that all HTTPS ports share",
      effect: "handover",
    }),
    sections: lineList("cache pages").register(docs, {
      description: "A list of raw lines that form additional sections, such as `cache` or `userlist`",
      effect: "handover",
    }),
  }).optional(),
}).prefault({});

/** A service's backend keys. Passwords are stored separately, in the stack's secrets. */
export type BackendOptions = Omit<z.infer<typeof backendOptionsSchema>, "basicAuth" | "stats"> & {
  hasBasicAuth?: true;
  statsPath?: string;
};

export type HaproxySettings = z.infer<typeof haproxySchema>;

/** Whether a line of haproxy.cfg begins a new section. */
export function isSectionHeader(line: string): boolean {
  return /^\s*(global|defaults|frontend|backend|listen|userlist|peers|resolvers|mailers|cache|program|ring|http-errors|fcgi-app|log-forward|crt-store)(\s|$)/.test(
    line,
  );
}
