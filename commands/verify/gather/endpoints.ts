import http from "node:http";
import https from "node:https";
import type { Duplex } from "node:stream";
import { connect, TLSSocket } from "node:tls";
import type { SshClient } from "../../../clients/ssh/sshClient.ts";
import { readSshTimeout } from "../../../clients/ssh/sshTimeout.ts";

/** The result of one request to a URL. */
export interface UrlProbeResult {
  url: string;
  /** The load balancer that sent the request, if the local machine has no route to the URL. */
  from?: string;
  status?: number;
  /** The SHA-256 fingerprint of the served certificate. */
  fingerprint?: string;
  /** The Node.js error code, such as ECONNREFUSED. */
  error?: string;
}

/** These errors mean that the local machine cannot use the address family. They are not a fault of the cluster. */
const NO_LOCAL_ROUTE_ERRORS = new Set(["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]);

export function lacksLocalRoute({ error, from }: UrlProbeResult): boolean {
  return from === undefined && error !== undefined && NO_LOCAL_ROUTE_ERRORS.has(error);
}

/**
 * Sends one request over a new connection. The certificate is not validated, because its CA is often unknown to this
 * machine. The caller compares it with the deployed certificate instead.
 *
 * @param serverName sent in the TLS handshake (SNI)
 * @param tunnel a stream to use instead of a direct connection
 */
export function probeUrl(url: string, serverName?: string, tunnel?: Duplex): Promise<UrlProbeResult> {
  const timeoutMs = readSshTimeout() * 1000;
  return new Promise((resolve) => {
    const tlsOptions = { rejectUnauthorized: false, ...(serverName !== undefined && { servername: serverName }) };
    const options = tunnel === undefined ? { agent: false } : { createConnection: () => tunnel };
    const tlsConnection =
      tunnel === undefined ? options : { createConnection: () => connect({ socket: tunnel, ...tlsOptions }) };
    const request = url.startsWith("https:")
      ? https.get(url, { ...tlsOptions, ...tlsConnection })
      : http.get(url, options);
    // The `timeout` option only works with a real socket, not with a tunnel.
    const timeoutError = Object.assign(new Error("timeout"), { code: "ETIMEDOUT" });
    const timer = setTimeout(() => request.destroy(timeoutError), timeoutMs);
    request.on("response", (response) => {
      const answer: UrlProbeResult = { url, status: response.statusCode ?? 0 };
      if (response.socket instanceof TLSSocket) {
        answer.fingerprint = response.socket.getPeerCertificate().fingerprint256;
      }
      response.destroy();
      resolve(answer);
    });
    request.on("error", (error: NodeJS.ErrnoException) => resolve({ url, error: error.code ?? error.message }));
    request.on("close", () => clearTimeout(timer));
  });
}

/**
 * Requests a URL from a load balancer. That load balancer must hold no VIPs, because a request to a local address does
 * not test the network path.
 */
export async function probeUrlFromBalancer(
  fleet: SshClient,
  name: string,
  url: string,
  serverName?: string,
): Promise<UrlProbeResult> {
  const { hostname, port, protocol } = new URL(url);
  const endpoint = {
    address: hostname.replace(/^\[|\]$/g, ""),
    port: Number(port || (protocol === "https:" ? 443 : 80)),
  };
  return { ...(await probeUrl(url, serverName, fleet.openTunnel(name, endpoint))), from: name };
}
