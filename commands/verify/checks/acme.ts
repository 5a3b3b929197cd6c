import { formatIsoDate } from "../../../core/tiers/balancer/plan/certificateChain.ts";
import type { Finding } from "../finding.ts";
import type { AcmeCertificateFacts } from "../gather/facts.ts";
import type { InspectedServer } from "./vrrp.ts";

/** One load balancer's copy of an ACME certificate. */
type AcmeCertificateCopy = AcmeCertificateFacts & { server: string };

function listAcmeCopies(servers: readonly InspectedServer[]): AcmeCertificateCopy[] {
  return servers.flatMap(({ machine, facts }) => (facts.acme ?? []).map((each) => ({ ...each, server: machine.name })));
}

/** Returns each ACME certificate's earliest expiry date on any load balancer, by name. */
export function getAcmeExpiries(servers: readonly InspectedServer[]): Record<string, string> {
  return Object.fromEntries(
    listAcmeCopies(servers)
      .filter(({ state }) => state !== "unusable")
      .sort((a, b) => b.expiresAt - a.expiresAt)
      .map(({ name, expiresAt }) => [name, formatIsoDate(expiresAt)]),
  );
}

/** Checks that every ACME certificate is issued, is renewed in time, and is the same on all load balancers. */
export function checkAcmeCertificates(servers: readonly InspectedServer[], now: Date): Finding[] {
  const copies = listAcmeCopies(servers);
  return copies.flatMap((copy): Finding[] => {
    const problem = findAcmeProblem(copy, copies, now);
    if (!problem) return [];
    return [
      {
        check: "certificates",
        where: copy.server,
        what: copy.name,
        expected: "a current certificate from the ACME CA",
        hint: "check DNS, port 80 and `journalctl -u ha-cluster-acme` on the load balancers (see docs/load-balancing.md)",
        ...problem,
      },
    ];
  });
}

function findAcmeProblem(
  { name, state, expiresAt, fingerprint, error }: AcmeCertificateCopy,
  copies: readonly AcmeCertificateCopy[],
  now: Date,
): Pick<Finding, "severity" | "found"> | undefined {
  if (error !== undefined) return { severity: "drift", found: error };
  if (expiresAt < now.getTime()) return { severity: "drift", found: `expired on ${formatIsoDate(expiresAt)}` };
  if (state === "pending") return { severity: "drift", found: "not issued or not copied to this server yet" };
  const newer = copies.find(
    (other) =>
      other.name === name &&
      other.state === "issued" &&
      other.fingerprint !== fingerprint &&
      other.expiresAt >= expiresAt,
  );
  if (newer) return { severity: "warning", found: `the newer certificate of ${newer.server} is not copied yet` };
  if (state === "due") return { severity: "warning", found: `due for renewal; expires on ${formatIsoDate(expiresAt)}` };
  return undefined;
}
