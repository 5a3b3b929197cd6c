import { setTimeout as sleep } from "node:timers/promises";
import { Agent, type Dispatcher, fetch, ProxyAgent } from "undici";
import { type ProxySettings, selectProxy } from "./selectProxy.ts";

/** How to connect to a cloud's APIs. */
export interface CloudConnection {
  tls?: { ca?: string; cert?: string; key?: string; rejectUnauthorized?: boolean };
  proxies?: ProxySettings;
}

export interface CloudRequest {
  method: string;
  headers: Record<string, string>;
  body?: string;
}

const MAX_RATE_LIMIT_RETRIES = 5;
const MAX_RETRY_DELAY_MS = 60_000;

/**
 * Sends an HTTP request, and repeats it if the cloud's rate limit rejects it. A request rejected with 429 had no
 * effect, so it is safe to retry with any method. An HTTP error status is returned, not thrown.
 *
 * @param seconds the timeout of each attempt
 */
export async function fetchFromCloud(
  url: URL,
  request: CloudRequest,
  connection: CloudConnection,
  seconds = 60,
): Promise<Response> {
  for (let retries = 0; ; retries++) {
    const response = await fetchOnce(url, request, connection, seconds);
    if (response.status !== 429 || retries === MAX_RATE_LIMIT_RETRIES) return response;
    const delay = computeRetryDelayMs(response.headers.get("Retry-After") ?? "", retries);
    if (delay > MAX_RETRY_DELAY_MS) return response;
    await sleep(delay);
  }
}

/** Follows Retry-After, which is a number of seconds or a date. Without it, backs off exponentially with jitter. */
function computeRetryDelayMs(retryAfter: string, retries: number): number {
  const requested = /^[\d.]+$/.test(retryAfter) ? Number(retryAfter) * 1000 : Date.parse(retryAfter) - Date.now();
  return requested >= 0 ? requested : 2 ** retries * 1000 * (1 + Math.random());
}

/** On a redirect, fetch() would send X-Auth-Token, the password in a login's body and the client certificate along. */
function refuseOtherOrigins(url: URL): Dispatcher.DispatcherComposeInterceptor {
  return (dispatch) => (options, handler) => {
    const { origin } = new URL(options.origin!);
    if (origin !== url.origin)
      throw new Error(
        `it redirects to ${origin}, and credentials are not sent to another origin. If that address is right, use it in auth_url, or ask the provider to correct the service catalog`,
      );
    return dispatch(options, handler);
  };
}

async function fetchOnce(
  url: URL,
  request: CloudRequest,
  { tls = {}, proxies }: CloudConnection,
  seconds: number,
): Promise<Response> {
  const proxy = selectProxy(url, proxies);
  const dispatcher = proxy
    ? new ProxyAgent({ uri: proxy.href, requestTls: tls, proxyTunnel: url.protocol === "https:" })
    : new Agent({ connect: tls });
  try {
    const response = await fetch(url, {
      ...request,
      dispatcher: dispatcher.compose(refuseOtherOrigins(url)),
      signal: AbortSignal.timeout(seconds * 1000),
    });
    // Read the body before the connection is closed.
    return new Response((await response.text()) || null, { status: response.status, headers: [...response.headers] });
  } catch (error) {
    // fetch() only reports "fetch failed". The reason is in the innermost cause.
    let reason = error as NodeJS.ErrnoException;
    while (reason.cause instanceof Error) reason = reason.cause;
    const route = proxy ? ` through the proxy ${proxy.host}` : "";
    const hint = /SELF_SIGNED|^UNABLE_TO_(VERIFY|GET_ISSUER)/.test(String(reason.code))
      ? ". If the cloud uses a private CA, set OS_CACERT, or cacert in clouds.yaml"
      : "";
    throw new Error(
      `Cannot reach the OpenStack API at ${url.origin}${route}: ${reason.message || reason.code}${hint}`,
      { cause: error },
    );
  } finally {
    await dispatcher.destroy();
  }
}
