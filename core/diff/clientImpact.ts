import type { Deployed } from "./deployed";
import { fileIn } from "./files";

/** What clients or applications notice of a line that haproxy.cfg has not had, in an operator's words. */
const NOTICES: { line: RegExp; words: string }[] = [
  {
    line: /del-header (\[\^A-Za-z0-9-\]|x-forwarded_for)/,
    words:
      "headers: names with an underscore no longer reach applications, as they pass for others with a hyphen; `underscoresInHeaders: true` lets a service have them",
  },
  {
    line: /del-header X-Forwarded-For/,
    words:
      "headers: who the client is, applications hear of the load balancers alone; `trustedProxies` names a CDN or another proxy in front that is believed",
  },
  {
    line: /ssl-default-bind-curves/,
    words:
      "HTTPS: keys are exchanged by X25519 or P-256 alone; a client that has neither, only P-384 or P-521, can no longer connect",
  },
  {
    line: /tcp-request connection reject/,
    words:
      "connections: one address has no more than `clients.connections` at a time; `clients.unlimited` names networks where many clients share one",
  },
  {
    line: /http-check expect rstatus/,
    words:
      "health checks: without a path or status, 401, 403 and 404 on /healthz count as healthy; `services.<name>.healthCheck.path: /healthz` accepts only 200 to 399",
  },
  {
    line: /^ +timeout check 4s\n +default-server inter \S+ fall \d+ rise \d+$/m,
    words:
      "health checks: the response may take 4 s, so a hanging server is removed after up to 10 s; `services.<name>.healthCheck.timeout: 2` restores the earlier 2 s",
  },
  {
    line: /^ +option abortonclose/m,
    words:
      "closed connections: an HTTP request is aborted when its client closes the connection, or only its sending side; `clients.abortOnClose: false` lets it finish",
  },
  {
    line: /^backend \S+_websockets$/m,
    words:
      "WebSockets: they no longer count toward the connection limit of a server whose runtime needs no thread for them; `services.<name>.maxConnectionsPerServer` sets one limit for all connections (it was 11 with the default threads and one service)",
  },
  {
    line: /hdr\(host\),field\(1,:\),regsub/,
    words: "host names: a name with a trailing dot reaches the same service as the name without it",
  },
];

/**
 * What a change of the load balancers' files means to clients; each once.
 *
 * @param bundles what each server's configuration push will carry
 */
export function noticed(deployed: Deployed, bundles: Record<string, string>): string[] {
  const pairs = Object.entries(deployed.bundles).map(([id, before]) =>
    [before, bundles[id] ?? ""].map((text) => fileIn(text, "/etc/haproxy/haproxy.cfg")),
  );
  const added = NOTICES.filter(({ line }) =>
    pairs.some(([before, after]) => before !== "" && !line.test(before!) && line.test(after!)),
  ).map(({ words }) => words);
  return [...added, ...new Set(pairs.flatMap(([before, after]) => describeLiftedUploadLimits(before!, after!)))];
}

function describeLiftedUploadLimits(before: string, after: string): string[] {
  const limits = uploadLimits(after);
  return [...uploadLimits(before)]
    .filter(([name, limit]) => limit !== undefined && limits.has(name) && limits.get(name) === undefined)
    .map(
      ([name, limit]) =>
        `uploads: a client's parallel uploads wait in the queue instead of getting a 429, so one slow client can occupy all servers; \`services.${name}.maxUploadsPerClient: ${limit!}\` restores the limit`,
    );
}

/** Each backend of a haproxy.cfg, with its limit of uploads per client if it has one. */
function uploadLimits(config: string): Map<string, string | undefined> {
  const backends = [...config.matchAll(/^backend (\S+)\n((?: .*\n)*)/gm)];
  return new Map(backends.map(([, name, body]) => [name!, /status 429 if \{ sc1_conn_cur gt (\d+)/.exec(body!)?.[1]]));
}
