import type { IpFamily } from "../../harness/cluster.ts";
import type { StackFile } from "../../harness/stackFile.ts";
import type { StackCertificate } from "../../harness/certificate.ts";
import { NEWER_VERSION_SUFFIX, type BalancerPackageVersions } from "./versions.ts";

/** Values that are generated at run time, and that the benchmark steps write into the stack file. */
export interface RolloutStepInputs {
  /** A new TLS certificate, for the step that replaces the stack's certificate. */
  certificate: StackCertificate;
  /** The package versions currently installed on the load balancers. */
  versions: BalancerPackageVersions;
}

/** An edit of the dev stack file. */
export type StackFileEdit = (file: StackFile, material: RolloutStepInputs) => unknown;

export interface RolloutBenchmarkStep {
  name: string;
  /** The IP families that the cluster serves both before and after the step. */
  families: readonly IpFamily[];
  before: StackFileEdit;
  after: StackFileEdit;
}

const BOTH_IP_FAMILIES = ["ipv4", "ipv6"] as const;

export const leaveStackFileUnchanged: StackFileEdit = () => undefined;

const ipv4Only: StackFileEdit = (file) => file.withoutIpv6();

const addSecondVip: StackFileEdit = (file) =>
  file
    .set("vips.www.primary", true)
    .set("vips.api", { ipv4: "203.0.113.181" })
    .set("services.web.vips", ["api", "www"]);

const addAppServer: StackFileEdit = (file) => file.set("appServers.app.perDatacenter", { dc1: 2, dc2: 1, dc3: 1 });

const changeHealthCheck: StackFileEdit = (file) => file.set("services.web.healthCheck", "/healthz?by=haproxy");

const useTwoSecondAdverts: StackFileEdit = (file) => file.set("vrrp", { advertInterval: 2 });

const useHalfSecondAdverts: StackFileEdit = (file) => file.set("vrrp", { advertInterval: 0.5 });

const replaceCertificate: StackFileEdit = (file, { certificate: { certificate, privateKey } }) =>
  file.set("certificates.www.certificate", certificate).set("certificates.www.privateKey", privateKey);

const pinInstalledPackages: StackFileEdit = (file, { versions }) => file.set("loadBalancers", { packages: versions });

const pinUpgradedPackages: StackFileEdit = (file, { versions: { haproxy, keepalived } }) =>
  file.set("loadBalancers", {
    packages: { haproxy: haproxy + NEWER_VERSION_SUFFIX, keepalived: keepalived + NEWER_VERSION_SUFFIX },
  });

const ipv4OnlyWithTwoSecondAdverts: StackFileEdit = (file) => file.withoutIpv6().set("vrrp", { advertInterval: 2 });

/**
 * The configuration changes to benchmark, ordered so that each starts from the result of the previous one, and the last
 * restores the original stack.
 */
export const ROLLOUT_STEPS: readonly RolloutBenchmarkStep[] = [
  { name: "remove IPv6", families: ["ipv4"], before: leaveStackFileUnchanged, after: ipv4Only },
  {
    name: "IPv4 alone: advert interval 0.3 s to 2 s",
    families: ["ipv4"],
    before: ipv4Only,
    after: ipv4OnlyWithTwoSecondAdverts,
  },
  {
    name: "IPv4 alone: advert interval 2 s to 0.3 s",
    families: ["ipv4"],
    before: ipv4OnlyWithTwoSecondAdverts,
    after: ipv4Only,
  },
  { name: "add IPv6", families: ["ipv4"], before: ipv4Only, after: leaveStackFileUnchanged },
  ...buildApplyAndRevertSteps("add a second IPv4 VIP", "remove that VIP", addSecondVip),
  ...buildApplyAndRevertSteps("add an application server", "remove that application server", addAppServer),
  ...buildApplyAndRevertSteps("change the health check", "the old health check again", changeHealthCheck),
  ...buildApplyAndRevertSteps("advert interval 0.3 s to 2 s", "advert interval 2 s to 0.3 s", useTwoSecondAdverts),
  ...buildApplyAndRevertSteps("advert interval 0.3 s to 0.5 s", "advert interval 0.5 s to 0.3 s", useHalfSecondAdverts),
  ...buildApplyAndRevertSteps("replace the certificate and its key", "the old certificate again", replaceCertificate),
  {
    name: "upgrade haproxy and keepalived",
    families: BOTH_IP_FAMILIES,
    before: pinInstalledPackages,
    after: pinUpgradedPackages,
  },
  {
    name: "the old packages again",
    families: BOTH_IP_FAMILIES,
    before: pinUpgradedPackages,
    after: pinInstalledPackages,
  },
];

function buildApplyAndRevertSteps(
  applyName: string,
  revertName: string,
  change: StackFileEdit,
): RolloutBenchmarkStep[] {
  return [
    { name: applyName, families: BOTH_IP_FAMILIES, before: leaveStackFileUnchanged, after: change },
    { name: revertName, families: BOTH_IP_FAMILIES, before: change, after: leaveStackFileUnchanged },
  ];
}
