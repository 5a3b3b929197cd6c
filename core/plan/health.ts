import { X509Certificate } from "node:crypto";
import type { HealthCheck, HttpService, Spec } from "../config/spec";
import { HTTP_CHECK } from "./timers";

/** A health check with its defaults applied. Without `status` and `accepts`, haproxy accepts 200 to 399. */
export interface HttpCheck extends Required<Omit<HealthCheck, "status">>, Pick<HealthCheck, "status"> {
  kind: "http";
  /** Widens the accepted statuses: `default` adds 401, 403 and 404; `any` is for core/diff/healthTransition.ts. */
  accepts?: "default" | "any";
}

/** A regular expression for the statuses that pass the check. */
export function statusPattern({ accepts, status }: HttpCheck): string {
  if (accepts === "any") return "^[1-5]";
  // An application without a health endpoint still proves that it is running by these statuses.
  if (accepts === "default") return "^([23]|40[134])";
  return status === undefined ? "^[23]" : `^${status}`;
}

/** Applications may answer only to names that they know, so it asks for one that clients ask for. */
export function planCheck(spec: Spec, service: HttpService): HttpCheck {
  const certificate = spec.certificates.find(({ name }) => name === service.https?.certificate)?.certificate;
  const named = certificate === undefined ? undefined : firstName(certificate);
  const asked = service.hosts.find((host) => !host.startsWith("*"));
  const { path, status } = service.healthCheck;
  return {
    kind: "http",
    path: "/healthz",
    host: asked ?? named ?? firstAddress(spec, service),
    ...HTTP_CHECK,
    ...service.healthCheck,
    ...(path === undefined && status === undefined && { accepts: "default" }),
  };
}

/** The first name that a certificate in PEM form is for; none if it can't be read. */
export function firstName(certificate: string): string | undefined {
  try {
    const names = new X509Certificate(certificate).subjectAltName ?? "";
    return /DNS:([^,]+)/.exec(names)?.[1]?.replace(/^\*\./, "www.");
  } catch {
    return undefined;
  }
}

function firstAddress({ vips }: Spec, service: HttpService): string {
  const { ipv4, ipv6 } = vips.find(({ name }) => service.vips.includes(name))!;
  return ipv4 ?? `[${ipv6!}]`;
}
