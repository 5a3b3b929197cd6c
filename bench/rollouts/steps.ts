import type { Family } from "../../harness/cluster";
import type { StackFile } from "../../harness/stackFile";
import type { StackCertificate } from "../../harness/certificate";
import { NEXT, type Versions } from "./versions";

/** Values that are generated at run time for steps to put into the stack file. */
export interface Material {
  /** A certificate that differs from the stack's. */
  certificate: StackCertificate;
  /** The package versions currently installed on the load balancers. */
  versions: Versions;
}

/** An edit of the dev stack file. */
export type Change = (file: StackFile, material: Material) => unknown;

export interface Step {
  name: string;
  /** The IP families that the cluster serves both before and after the step. */
  families: readonly Family[];
  before: Change;
  after: Change;
}

const BOTH = ["ipv4", "ipv6"] as const;

export const unchanged: Change = () => undefined;

const ipv4Only: Change = (file) => file.withoutIpv6();

const secondVip: Change = (file) =>
  file
    .set("vips.www.primary", true)
    .set("vips.api", { ipv4: "203.0.113.181" })
    .set("services.web.vips", ["api", "www"]);

const moreServers: Change = (file) => file.set("appServers.app.perDatacenter", { dc1: 2, dc2: 1, dc3: 1 });

const healthCheck: Change = (file) => file.set("services.web.healthCheck", "/healthz?by=haproxy");

const slowerTimers: Change = (file) => file.set("vrrp", { advertInterval: 2 });

const otherTimers: Change = (file) => file.set("vrrp", { advertInterval: 0.5 });

const newCertificate: Change = (file, { certificate: { certificate, privateKey } }) =>
  file.set("certificates.www.certificate", certificate).set("certificates.www.privateKey", privateKey);

const oldPackages: Change = (file, { versions }) => file.set("loadBalancers", { packages: versions });

const newPackages: Change = (file, { versions: { haproxy, keepalived } }) =>
  file.set("loadBalancers", { packages: { haproxy: haproxy + NEXT, keepalived: keepalived + NEXT } });

const ipv4OnlySlower: Change = (file) => file.withoutIpv6().set("vrrp", { advertInterval: 2 });

/** Ordered so that each step starts from the result of the previous one, and the last restores the original stack. */
export const steps: readonly Step[] = [
  { name: "remove IPv6", families: ["ipv4"], before: unchanged, after: ipv4Only },
  { name: "IPv4 alone: advert interval 0.3 s to 2 s", families: ["ipv4"], before: ipv4Only, after: ipv4OnlySlower },
  { name: "IPv4 alone: advert interval 2 s to 0.3 s", families: ["ipv4"], before: ipv4OnlySlower, after: ipv4Only },
  { name: "add IPv6", families: ["ipv4"], before: ipv4Only, after: unchanged },
  ...thereAndBack("add a second IPv4 VIP", "remove that VIP", secondVip),
  ...thereAndBack("add an application server", "remove that application server", moreServers),
  ...thereAndBack("change the health check", "the old health check again", healthCheck),
  ...thereAndBack("advert interval 0.3 s to 2 s", "advert interval 2 s to 0.3 s", slowerTimers),
  ...thereAndBack("advert interval 0.3 s to 0.5 s", "advert interval 0.5 s to 0.3 s", otherTimers),
  ...thereAndBack("replace the certificate and its key", "the old certificate again", newCertificate),
  { name: "upgrade haproxy and keepalived", families: BOTH, before: oldPackages, after: newPackages },
  { name: "the old packages again", families: BOTH, before: newPackages, after: oldPackages },
];

function thereAndBack(applyName: string, revertName: string, change: Change): Step[] {
  return [
    { name: applyName, families: BOTH, before: unchanged, after: change },
    { name: revertName, families: BOTH, before: change, after: unchanged },
  ];
}
