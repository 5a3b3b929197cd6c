import type { X509Certificate } from "node:crypto";
import type { DeployedCluster } from "../../../clients/pulumi/deployed.ts";
import { formatEndpoint } from "../../../core/config/ip.ts";
import { ServerFiles } from "../../../core/state/ServerFiles.ts";
import { parseCertificates } from "../../../core/tiers/balancer/plan/certificateChain.ts";
import type { Finding } from "../finding.ts";
import { type UrlProbeResult, lacksLocalRoute } from "../gather/endpoints.ts";
import type { VipPortProbe } from "../gather/vipPorts.ts";
import { listCertificateFiles } from "./certificates.ts";
import type { InspectedServer } from "./vrrp.ts";

/** Checks that every URL responds and serves the deployed certificate. */
export function checkUrlResponses(answers: readonly UrlProbeResult[], cluster: DeployedCluster): Finding[] {
  return answers.flatMap((answer) => checkUrlResponse(answer, cluster));
}

function checkUrlResponse(answer: UrlProbeResult, cluster: DeployedCluster): Finding[] {
  const { url, status, error, fingerprint, from } = answer;
  const base = { check: "outside", where: url, what: "answer" } as const;
  const origin = from === undefined ? "" : `, requested from ${from}`;
  if (error !== undefined) {
    const isLocalProblem = lacksLocalRoute(answer);
    return [
      {
        ...base,
        severity: isLocalProblem ? "unknown" : "drift",
        expected: "a response",
        found: isLocalProblem ? `this machine can't reach the address (${error})` : `${error}${origin}`,
        hint: isLocalProblem
          ? "run ha-cluster verify on a machine that can reach this address"
          : "fix the load balancer and cloud findings first",
      },
    ];
  }
  if (status === undefined || status >= 500) {
    return [
      {
        ...base,
        severity: "drift",
        expected: "an HTTP status below 500",
        found: `${status ?? "nothing"}${origin}`,
        hint: "check the backend servers",
      },
    ];
  }
  const certificate = findCertificateForUrl(url, cluster);
  if (certificate === undefined || certificate.fingerprint256 === fingerprint) return [];
  return [
    {
      ...base,
      what: "certificate",
      severity: "drift",
      expected: `SHA-256 ${certificate.fingerprint256.slice(0, 23)}…`,
      found: fingerprint === undefined ? "none" : `SHA-256 ${fingerprint.slice(0, 23)}…`,
      hint: "fix the load balancer findings first",
    },
  ];
}

/** Returns the certificate that the deployed haproxy.cfg assigns to the URL's address and port. */
export function findCertificateForUrl(
  url: string,
  { machines, floatingIps = {} }: DeployedCluster,
): X509Certificate | undefined {
  if (!url.startsWith("https:")) return undefined;
  const { hostname, port } = new URL(url);
  const privateAddress = Object.keys(floatingIps).find((address) => floatingIps[address] === hostname);
  const bind = `${privateAddress ?? hostname.replace(/^\[|\]$/g, "")}:${port || "443"}`;
  for (const { files } of machines) {
    const path = new ServerFiles(files).tlsListeners.find(({ endpoint }) => endpoint === bind)?.certificates[0];
    const file = listCertificateFiles(machines).find((each) => each.path === path);
    if (file) return parseCertificates(file.text)[0];
  }
  return undefined;
}

/**
 * Reports the pages that fail on an application server. A 4xx status is normal for an API or a private site, and other
 * checks report an application that refuses connections.
 */
export function checkPages({ machine, facts }: InspectedServer): Finding[] {
  return [...(facts.pages ?? [])]
    .filter(([, result]) => !/^([234]\d\d|refused)$/.test(result))
    .map(([url, result]) => ({
      check: "pages",
      where: machine.name,
      what: url,
      severity: "drift",
      expected: "a status below 500",
      found: result,
      hint: `ha-cluster logs --server ${machine.id}. To roll back, run: ha-cluster release --to previous`,
    }));
}

/**
 * The operator's firewall may close a port on purpose. An unreachable port is therefore drift only if it works over
 * IPv4 but not over IPv6, or if no port works at all.
 */
export function checkVipPorts(probes: readonly VipPortProbe[]): Finding[] {
  const isAnyServing = probes.some(({ result }) => result === "open" || result === "internal");
  const openOnIpv4 = probes.filter(({ address, result }) => !address.includes(":") && result === "open");
  return probes.flatMap(({ address, port, result }) => {
    const report = (severity: Finding["severity"], found: string, hint: string): Finding[] => [
      {
        check: "outside",
        where: formatEndpoint({ address, port }),
        what: "connection",
        severity,
        expected: "accepted",
        found,
        hint,
      },
    ];
    if (result === "open") return [];
    if (result === "no-ipv6")
      return report(
        "warning",
        "not checked, because this machine has no IPv6",
        "run ha-cluster verify on a machine with IPv6",
      );
    if (address.includes(":") && openOnIpv4.some((each) => each.port === port))
      return report(
        "drift",
        "fails over IPv6, but the port works over IPv4",
        "check the IPv6 firewall, external.ipv6.gateway, and that your provider allows the VIP",
      );
    if (result === "internal") return [];
    return report(
      isAnyServing ? "warning" : "drift",
      "fails from this machine and from a load balancer",
      "check HAProxy and the firewall, unless the port is closed on purpose",
    );
  });
}
