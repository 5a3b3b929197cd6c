import { X509Certificate } from "node:crypto";
import type { HealthCheck, HttpService, Spec } from "../../../config/spec.ts";
import { findAcmeDomains } from "./acme.ts";
import { HTTP_CHECK_DEFAULTS } from "./timers.ts";

/**
 * A service's HTTP health check with its defaults applied. Without `status` and `accepts`, haproxy accepts 200 to 399.
 */
export interface HttpCheck extends Required<Omit<HealthCheck, "status">>, Pick<HealthCheck, "status"> {
  kind: "http";
  /**
   * Additional HTTP statuses that count as healthy: `default` adds 401, 403 and 404. `any` accepts every status, and is
   * used while a rollout changes the health check (core/tiers/balancer/diff/backendTransition.ts).
   */
  accepts?: "default" | "any";
}

/** A regular expression for the HTTP status codes that pass the health check. */
export function healthyStatusPattern({ accepts, status }: HttpCheck): string {
  if (accepts === "any") return "^[1-5]";
  // Accept 401, 403 and 404 too: they show that an application without a health endpoint is running.
  if (accepts === "default") return "^([23]|40[134])";
  return status === undefined ? "^[23]" : `^${status}`;
}

/**
 * Plans a service's health check. It sends a Host header that clients use too, because applications may reject unknown
 * hosts.
 */
export function planHttpCheck(spec: Spec, service: HttpService): HttpCheck {
  const certificate = spec.certificates.find(({ name }) => name === service.https?.certificate)?.certificate;
  const certificateHost =
    certificate === undefined
      ? findAcmeDomains(spec, service.https?.certificate)?.[0]
      : firstCertificateHost(certificate);
  const serviceHost = service.hosts.find((host) => !host.startsWith("*"));
  const { path, status } = service.healthCheck;
  return {
    kind: "http",
    path: "/healthz",
    host: serviceHost ?? certificateHost ?? firstVipAddress(spec, service),
    ...HTTP_CHECK_DEFAULTS,
    ...service.healthCheck,
    ...(path === undefined && status === undefined && { accepts: "default" }),
  };
}

/** The first DNS name of a PEM certificate, with `www` for a wildcard. Undefined if it has none or cannot be parsed. */
export function firstCertificateHost(certificate: string): string | undefined {
  try {
    const names = new X509Certificate(certificate).subjectAltName ?? "";
    return /DNS:([^,]+)/.exec(names)?.[1]?.replace(/^\*\./, "www.");
  } catch {
    return undefined;
  }
}

function firstVipAddress({ vips }: Spec, service: HttpService): string {
  const { ipv4, ipv6 } = vips.find(({ name }) => service.vips.includes(name))!;
  return ipv4 ?? `[${ipv6!}]`;
}
