import { certificatePath } from "../../tiers/balancer/plan/haproxy.ts";
import { listCertificateNames } from "../../tiers/balancer/plan/acme.ts";
import { listAcmePaths, renderAcmeFiles } from "../../tiers/balancer/render/acme.ts";
import { defaultTimeoutsInUse } from "../plan/existing.ts";
import type { Plan, PlannedLoadBalancer } from "../../plan/plan.ts";
import { DAEMON_FEATURES_BY_OS_RELEASE } from "../../tiers/balancer/plan/osReleases.ts";
import { type ConfigFile, file } from "../../base/file.ts";
import { listRequiredLuaFiles } from "../../tiers/balancer/render/requestQueue.ts";
import { renderCheckerFiles } from "../../tiers/balancer/render/checker.ts";
import { renderOutlierFiles } from "../../tiers/balancer/render/outliers.ts";
import { renderCertificateLists } from "../../tiers/balancer/render/haproxy.ts";
import { VRRP_PASSWORD_FILE } from "../../tiers/balancer/render/keepalived.ts";
import {
  loadBalancerInterfaceStanzas,
  renderInterfaceAddressList,
  renderInterfaceStanzas,
} from "../../push/render/network.ts";
import { listCredentialPaths, renderBackendFiles } from "../../tiers/balancer/render/backendOptions.ts";
import { renderOwnConfigFiles, renderOwnSecretFiles } from "./ownConfig.ts";

/**
 * The files that ha-cluster manages on an existing load balancer host. The list excludes the firewall, the kernel
 * settings and the host's own interfaces.
 */
const MANAGED_PATHS = [
  "/etc/ha-cluster/listeners",
  "/etc/ha-cluster/networks",
  "/etc/ha-cluster/vips",
  "/etc/haproxy/haproxy.cfg",
  "/etc/keepalived/keepalived.conf",
  "/etc/systemd/system/keepalived.service.d/ha-cluster.conf",
];

const ADDRESSES_FILE = "/etc/ha-cluster/addresses";

/**
 * The network configuration file that ha-cluster adds to an existing host. The name has no dot, because
 * `source-directory` skips such files (interfaces(5)).
 */
export const MANAGED_INTERFACES_FILE = "/etc/network/interfaces.d/ha-cluster";

/**
 * Selects the configuration files for a load balancer on an existing host.
 *
 * @param files all files that a cloud server would get
 */
export function selectExistingHostFiles(
  plan: Plan,
  node: PlannedLoadBalancer,
  files: readonly ConfigFile[],
): ConfigFile[] {
  return [
    ...files.filter(({ path }) => MANAGED_PATHS.includes(path)),
    ...renderCheckerFiles(plan, node),
    ...renderOutlierFiles(node.haproxy),
    ...renderCertificateLists(node.haproxy),
    ...renderBackendFiles(node.haproxy),
    ...listRequiredLuaFiles(node.haproxy),
    ...renderAcmeFiles(plan, node),
    ...renderHostIpv6Files(plan, node),
  ];
}

/** Renders the files that give an existing host its own IPv6 address, if ha-cluster configures that address. */
export function renderHostIpv6Files(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  const stanzas = node.configureIpv6
    ? loadBalancerInterfaceStanzas(plan, node).filter(({ address }) => address === node.external.ipv6)
    : [];
  if (stanzas.length === 0) return [];
  return [
    file(ADDRESSES_FILE, renderInterfaceAddressList(stanzas)),
    file(MANAGED_INTERFACES_FILE, renderInterfaceStanzas(stanzas)),
  ];
}

/**
 * Renders the input of adopt.sh, which puts an existing load balancer under ha-cluster's management: the expected OS
 * release, the features of its daemons, and every path that ha-cluster will manage.
 */
export function renderBalancerAdoptionSettings(plan: Plan, node: PlannedLoadBalancer): string {
  const { keepalived, haproxy } = DAEMON_FEATURES_BY_OS_RELEASE[node.release];
  const yesOrNo = (value: boolean): string => (value ? "yes" : "no");
  const paths = [
    ...MANAGED_PATHS,
    ...[...renderCheckerFiles(plan, node), ...renderOutlierFiles(node.haproxy)].map(({ path }) => path),
    ...(node.configureIpv6 && node.external.ipv6 !== undefined ? [ADDRESSES_FILE, MANAGED_INTERFACES_FILE] : []),
    ...renderBackendFiles(node.haproxy).map(({ path }) => path),
    ...listRequiredLuaFiles(node.haproxy).map(({ path }) => path),
    ...listCredentialPaths(node.haproxy),
    VRRP_PASSWORD_FILE,
    ...renderCertificateLists(node.haproxy).map(({ path }) => path),
    ...listCertificateNames(plan).map(certificatePath),
    ...listAcmePaths(plan, node),
  ];
  const { ownConfig } = node;
  const ownPaths =
    ownConfig &&
    [...renderOwnConfigFiles(ownConfig), ...renderOwnSecretFiles(ownConfig), ...renderHostIpv6Files(plan, node)].map(
      ({ path }) => path,
    );
  return `RELEASE=${node.release}
KEEPALIVED_TEST=${yesOrNo(keepalived.supportsConfigTest)}
KEEPALIVED_RELOAD=${yesOrNo(keepalived.logsReloadResult)}
LATE_SUCCESSOR=${yesOrNo(plan.loadBalancers.some(({ syncGroup }) => !syncGroup.release.preemptsImmediately))}
HAPROXY_STRICT=${yesOrNo(haproxy.supportsStrictConfigCheck)}
HAPROXY_MASTER=${yesOrNo(haproxy.hasMasterSocket)}
${Object.entries(defaultTimeoutsInUse(node.haproxy))
  .map(([name, seconds]) => `TIMEOUT_${name}=${seconds}\n`)
  .join("")}${ownConfig ? "OWN_CONFIG=yes\n" : ""}${renderManagedPaths(ownPaths ?? paths)}`;
}

export function renderManagedPaths(paths: readonly string[]): string {
  return [...paths]
    .sort()
    .map((path) => `OURS=${path}\n`)
    .join("");
}
