/** The state of an ACME certificate on one load balancer. */
export interface AcmeCertificateFacts {
  name: string;
  /** `issued`, `due`, `pending` or `unusable`; see core/tiers/balancer/server/acme.sh. */
  state: string;
  /** When the installed certificate expires, in Unix milliseconds. */
  expiresAt: number;
  fingerprint: string;
  error?: string;
}

/** Parses a line of `acme.sh status`. */
export function parseAcmeStatusLine(line: string): AcmeCertificateFacts {
  const [name = "", state = "", expiry, fingerprint = "", ...error] = line.trim().split(" ");
  return {
    name,
    state,
    expiresAt: Number(expiry) * 1000,
    fingerprint,
    ...(error.length > 0 && { error: error.join(" ") }),
  };
}
