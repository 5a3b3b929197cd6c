import { createHash } from "node:crypto";
import type { Service, Spec } from "../../../config/spec.ts";
import type { Backend } from "./haproxy.ts";
import type { HaproxyFeatures } from "./osReleases.ts";
import type { BackendServer } from "../../../plan/servers.ts";
import { hasKnownKeepAlive } from "../../app/entryPoint.ts";

/** The names that select a server in `weights` and `backupServers`, most specific first. */
export function listServerSelectors({ internal, hostname, id, datacenter }: BackendServer): string[] {
  return [internal, hostname, id, datacenter].filter((each) => each !== undefined);
}

/**
 * Names the cookie of a service that doesn't select its servers in another way. A group's services share it, because
 * they share their sessions. Other groups and clusters on the same host name get other names.
 */
export function planSessionCookie({ clusterName, appServers }: Spec, service: Service): string | undefined {
  const { cookie, balance } = service.options ?? {};
  if (service.kind !== "http" || cookie !== undefined || balance === "source" || balance === "uri") return undefined;
  const { serversNamed } = appServers.find(({ name }) => name === service.servers)!;
  return `server_${createHash("sha256").update(`${clusterName} ${serversNamed}`).digest("hex").slice(0, 8)}`;
}

export function planBackendServer(
  { options = {} }: Service,
  app: BackendServer,
  isSticky: boolean,
): Backend["servers"][number] {
  const selectors = listServerSelectors(app);
  const weight = selectors.map((each) => options.weights?.[each]).find((each) => each !== undefined);
  return {
    name: app.hostname,
    address: app.internal,
    port: app.port,
    backup: selectors.some((each) => options.backupServers?.includes(each)),
    ...(weight !== undefined && { weight }),
    // The value depends only on the address, so it is the same on all load balancers and after servers are added.
    ...(isSticky && {
      cookie: createHash("sha256").update(app.internal).digest("hex").slice(0, 12),
    }),
  };
}

/**
 * Plans the reuse of server connections. A request fails if the server closes an idle connection just as haproxy reuses
 * it. So reuse is the default only for ha-cluster's runtimes, which keep idle connections open much longer than
 * haproxy, and for HTTP/2 servers, which notify haproxy before they close a connection.
 */
export function planConnectionReuse(
  { options = {} }: Service,
  apps: BackendServer[],
  { supportsBackendOptions }: HaproxyFeatures,
): Pick<Backend, "reuse"> {
  const canAlwaysReuse = supportsBackendOptions && apps.every(hasKnownKeepAlive);
  const reuse = options.httpReuse ?? (options.grpc ? "safe" : canAlwaysReuse ? "always" : "never");
  return reuse === "never" ? {} : { reuse };
}

const DEFAULT_BUFFER = { size: 16_384, reserve: 1024 };

/** The buffer space, in bytes, for a request line and for haproxy's own data about each header. */
const HEADER_OVERHEAD_BYTES = 2048;

/** Sizes haproxy's buffers for the largest request and for added headers. Returns undefined if the defaults suffice. */
export function planBufferSize(services: Service[], maxHeaderSize = 0): typeof DEFAULT_BUFFER | undefined {
  const addedHeaders = services.flatMap(({ options }) => [options?.requestHeaders?.set, options?.responseHeaders?.set]);
  const addedBytes = Math.max(0, ...addedHeaders.map((set) => (set ? Buffer.byteLength(JSON.stringify(set)) : 0)));
  const reserve = DEFAULT_BUFFER.reserve + Math.round(addedBytes / 1024) * 1024;
  const size = reserve + Math.max(DEFAULT_BUFFER.size - DEFAULT_BUFFER.reserve, maxHeaderSize + HEADER_OVERHEAD_BYTES);
  return size === DEFAULT_BUFFER.size ? undefined : { size, reserve };
}
