import http from "node:http";
import https from "node:https";
import type { Duplex } from "node:stream";
import { connect, TLSSocket } from "node:tls";
import type { Fleet } from "../../../clients/ssh/fleet";

/** What a client gets from one URL. */
export interface Answer {
  url: string;
  /** The load balancer that was the client, as this machine can't be. */
  from?: string;
  status?: number;
  /** SHA-256 of the certificate that was served. */
  fingerprint?: string;
  /** Code of what went wrong, as Node.js has it, e.g. ECONNREFUSED. */
  error?: string;
}

const LIMIT_MS = 5000;

/** This machine has no way to that family of addresses: nothing is said about the cluster. */
const NO_WAY_THERE = new Set(["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]);

export function hasNoWay({ error, from }: Answer): boolean {
  return from === undefined && error !== undefined && NO_WAY_THERE.has(error);
}

/**
 * Asks once, over a connection of its own. Certificates are compared with the deployed one, not trusted: many are signed
 * by an authority that this machine does not know.
 *
 * @param serverName sent in the TLS handshake (SNI)
 * @param way the connection to use instead of one from this machine
 */
export function ask(url: string, serverName?: string, way?: Duplex): Promise<Answer> {
  return new Promise((resolve) => {
    const secure = { rejectUnauthorized: false, ...(serverName !== undefined && { servername: serverName }) };
    const options = way === undefined ? { agent: false } : { createConnection: () => way };
    const secured = way === undefined ? options : { createConnection: () => connect({ socket: way, ...secure }) };
    const request = url.startsWith("https:") ? https.get(url, { ...secure, ...secured }) : http.get(url, options);
    // Not the option "timeout", which only a socket of this machine's has.
    const late = Object.assign(new Error("timeout"), { code: "ETIMEDOUT" });
    const limit = setTimeout(() => request.destroy(late), LIMIT_MS);
    request.on("response", (response) => {
      const answer: Answer = { url, status: response.statusCode ?? 0 };
      if (response.socket instanceof TLSSocket) {
        answer.fingerprint = response.socket.getPeerCertificate().fingerprint256;
      }
      response.destroy();
      resolve(answer);
    });
    request.on("error", (error: NodeJS.ErrnoException) => resolve({ url, error: error.code ?? error.message }));
    request.on("close", () => clearTimeout(limit));
  });
}

/** The same from a load balancer. It must be one without VIPs: what a machine hears of itself is not what others hear. */
export async function askFrom(fleet: Fleet, name: string, url: string, serverName?: string): Promise<Answer> {
  const { hostname, port, protocol } = new URL(url);
  const endpoint = {
    address: hostname.replace(/^\[|\]$/g, ""),
    port: Number(port || (protocol === "https:" ? 443 : 80)),
  };
  return { ...(await ask(url, serverName, fleet.dial(name, endpoint))), from: name };
}
