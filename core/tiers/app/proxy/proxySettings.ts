import type { RequestCapacity } from "../capacity.ts";
import type { AppOptions } from "../options.ts";

/** What a group's services require of the proxy on its servers. */
export interface ProxyTimeouts {
  /** The seconds that a request may wait for a worker. */
  queue: number;
  /** The seconds that a worker may stay silent. */
  server: number;
}

export interface ProxySettings extends AppOptions {
  runtime: string;
  capacity: RequestCapacity;
  /** Absent if the application listens on the group's port itself. */
  proxy?: ProxyTimeouts;
  shared?: string[];
  maxHeaderSize?: number;
}

/** Where the application listens behind the proxy. */
export const PROXIED_APP_ENDPOINT = { internal: "127.0.0.1", port: 9202 };

/** The address on which a runtime's own web server receives the requests that clients sent over HTTPS. */
export const PROXIED_HTTPS_ADDRESS = "127.0.0.2";

export const PROXY_RUNTIME_FOLDER = "/run/app-static";
export const UPLOAD_SPOOL_FOLDER = "/var/cache/app-uploads";

/** The request header with which a load balancer says that it has applied `maxConnectionsPerServer`. A protocol token. */
export const SKIP_QUEUE_HEADER = "X-Skip-Queue";

/** The response header that marks the proxy's own errors, so that load balancers can apply `errorPages`. A protocol token. */
export const PROXY_ERROR_HEADER = "X-Proxy-Error";
export const PROXY_ERROR_REASONS = { 502: "Bad Gateway", 503: "Service Unavailable", 504: "Gateway Timeout" };

/** The most headers that a request or response may have, on the load balancers and the application servers. */
export const MAX_HEADER_COUNT = 1000;

/** A runtime's own web server sets this header to 1, and not also to 0, if it has no response from the application. */
export const NO_RESPONSE_HEADER = "X-No-Response";

/**
 * A runtime's own web server answers a request that has this header with this status if it would have to run a script.
 * The proxy then queues the request. HAProxy retries on few statuses, and after 501 or 503 Apache closes the connection.
 */
export const FILES_ONLY = { header: "X-Files-Only", status: 504 };
