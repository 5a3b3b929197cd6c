import type { Deployed } from "../deployed";
import { fileInBundle } from "../../render/bundle";

/**
 * Summary lines for behaviour changes that clients or applications notice. Each is printed when its pattern first
 * appears in haproxy.cfg.
 */
const HAPROXY_BEHAVIOR_CHANGE_NOTICES: { line: RegExp; message: string }[] = [
  {
    line: /del-header (\[\^A-Za-z0-9-\]|x-forwarded_for)/,
    message:
      "headers: names with an underscore no longer reach applications, because they can be mistaken for names with a hyphen; set `underscoresInHeaders: true` on a service to allow them",
  },
  {
    line: /del-header X-Forwarded-For/,
    message:
      "headers: forwarding headers sent by clients, such as X-Forwarded-For, are now removed; list a CDN or other upstream proxy in `trustedProxies` to keep its headers",
  },
  {
    line: /ssl-default-bind-curves/,
    message:
      "HTTPS: key exchange is limited to X25519 and P-256; clients that support only P-384 or P-521 can no longer connect",
  },
  {
    line: /tcp-request connection reject/,
    message:
      "connections: each client address is limited to `clients.connections` concurrent connections; list networks where many clients share an address in `clients.unlimited`",
  },
  {
    line: /http-check expect rstatus/,
    message:
      "health checks: without a path or status, 401, 403 and 404 on /healthz count as healthy; `services.<name>.healthCheck.path: /healthz` accepts only 200 to 399",
  },
  {
    line: /^ +timeout check 4s\n +default-server inter \S+ fall \d+ rise \d+$/m,
    message:
      "health checks: the response may take 4 s, so a hanging server is removed after up to 10 s; `services.<name>.healthCheck.timeout: 2` restores the earlier 2 s",
  },
  {
    line: /^ +option abortonclose/m,
    message:
      "closed connections: an HTTP request is aborted when its client closes the connection, or only its sending side; `clients.abortOnClose: false` lets it finish",
  },
  {
    line: /del-header X-Skip-Queue/,
    message:
      "request limit: requests now wait for a worker on the application servers, which receive an upload completely before the application does; `services.<name>.maxConnectionsPerServer` restores the limit on the load balancers (it was 11 with the default threads and one service)",
  },
  {
    line: /hdr\(host\),field\(1,:\),regsub/,
    message: "host names: a name with a trailing dot reaches the same service as the name without it",
  },
  {
    line: /^ +http-reuse always$/m,
    message:
      "connections to application servers: they are reused, so a server that loses power can also fail requests sent a fraction of a second afterwards; `services.<name>.httpReuse: never` opens a connection for each request",
  },
  {
    line: /set-var\(txn\.path\)/,
    message:
      "paths: other spellings such as /%61pi, //api and /x/../api match like /api, and dot segments are resolved before the application receives the path; `haproxy.normalizePaths: false` matches paths literally",
  },
  {
    line: /set-var\(txn\.alias_of_/,
    message:
      "protected paths: the access rules of /admin also apply to /admin.json, /Admin and /admin behind a front controller's file name; `haproxy.normalizePaths: false` matches paths literally",
  },
  {
    line: /tune\.h2\.initial-window-size/,
    message:
      "HTTP/2 uploads: they are faster, and take a larger share of their connection; `haproxy.extraLines.global: [tune.h2.initial-window-size 65535]` restores the earlier window",
  },
];

/**
 * Describes how the new load balancer configuration affects clients, without duplicates.
 *
 * @param bundles the configuration files that each server will receive, by server ID
 */
export function describeClientImpact(deployed: Deployed, bundles: Record<string, string>): string[] {
  const pairs = Object.entries(deployed.configs).map(([id, { bundle }]) =>
    [bundle, bundles[id] ?? ""].map((text) => fileInBundle(text, "/etc/haproxy/haproxy.cfg")),
  );
  const added = HAPROXY_BEHAVIOR_CHANGE_NOTICES.filter(({ line }) =>
    pairs.some(([before, after]) => before !== "" && !line.test(before!) && line.test(after!)),
  ).map(({ message }) => message);
  return [...added, ...new Set(pairs.flatMap(([before, after]) => describeLiftedUploadLimits(before!, after!)))];
}

function describeLiftedUploadLimits(before: string, after: string): string[] {
  const limits = parseUploadLimits(after);
  return [...parseUploadLimits(before)]
    .filter(([name, limit]) => limit !== undefined && limits.has(name) && limits.get(name) === undefined)
    .map(
      ([name, limit]) =>
        `uploads: a client's parallel uploads wait in the queue instead of getting a 429, so one client can fill the servers' upload space; \`services.${name}.maxUploadsPerClient: ${limit!}\` restores the limit`,
    );
}

/** Each backend of a haproxy.cfg, with its limit of uploads per client if it has one. */
function parseUploadLimits(config: string): Map<string, string | undefined> {
  const backends = [...config.matchAll(/^backend (\S+)\n((?: .*\n)*)/gm)];
  return new Map(backends.map(([, name, body]) => [name!, /status 429 if \{ sc1_conn_cur gt (\d+)/.exec(body!)?.[1]]));
}
