import { certificatePath, metricsBinds, listHaproxyPeerBinds } from "../plan/haproxy.ts";
import { renderAccessLogUnits } from "./accessLog.ts";
import { renderAcmeFiles } from "./acme.ts";
import type { Plan, PlannedLoadBalancer } from "../../../plan/plan.ts";
import { type ConfigFile, file, secretFile, PINNED_PACKAGES_PATH } from "../../../base/file.ts";
import {
  renderSandboxDropIn,
  HAPROXY_SANDBOX_OVERRIDES,
  KEEPALIVED_SANDBOX_OVERRIDES,
} from "../../../base/confinement.ts";
import { renderCheckerFiles } from "./checker.ts";
import { renderOutlierFiles } from "./outliers.ts";
import { renderDeployJumpFiles } from "../../app/render/deployKeys.ts";
import { renderHostIpv6Files, selectExistingHostFiles } from "../../../hosts/render/existing.ts";
import { renderCertificateLists, renderHaproxy } from "./haproxy.ts";
import { VRRP_PASSWORD_FILE, renderKeepalived, renderKeepalivedDropIn, renderVrrpPassword } from "./keepalived.ts";
import { BASE_SYSCTLS, UNSENT_DATA_SYSCTL } from "../../../push/render/network.ts";
import { renderListenerProbeList } from "./probes.ts";
import { BOOT_ROLLBACK_UNIT } from "./recoverService.ts";
import { renderConnectionRelayFiles } from "./relay.ts";
import { listRequiredLuaFiles } from "./requestQueue.ts";
import { renderBackendFiles } from "./backendOptions.ts";
import { renderOwnConfigFiles } from "../../../hosts/render/ownConfig.ts";
import { renderSystemFiles } from "../../../push/render/system.ts";
import type { VirtualAddress } from "../plan/vrrp.ts";

export function renderLoadBalancerFiles(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  if (node.ownConfig) return [...renderOwnConfigFiles(node.ownConfig), ...renderHostIpv6Files(plan, node)];
  const binds = node.haproxy.frontends.flatMap((frontend) => frontend.binds);
  const gateway = {
    internal: node.internalInterface,
    external: node.externalInterface,
    masquerade: plan.firewall.masquerade,
    hasRouter: plan.internal.gateway !== undefined,
  };
  const files = [
    ...renderSystemFiles(plan, node, { sysctls: LOAD_BALANCER_SYSCTLS, gateway }),
    file("/etc/ha-cluster/vips", renderVips(node)),
    file("/etc/ha-cluster/networks", renderPingTargets(node)),
    file(
      "/etc/ha-cluster/listeners",
      [...binds, ...metricsBinds(node.haproxy.metrics), ...listHaproxyPeerBinds(node.haproxy)]
        .map(({ address, port }) => `${address} ${port}\n`)
        .join(""),
    ),
    file("/etc/ha-cluster/probes", renderListenerProbeList(node.haproxy)),
    ...(plan.packages.length > 0 ? [file(PINNED_PACKAGES_PATH, renderPinnedPackageVersions(plan))] : []),
    ...renderConnectionRelayFiles(node.relay),
    file("/etc/systemd/system/ha-cluster-recover.service", BOOT_ROLLBACK_UNIT),
    file("/etc/keepalived/keepalived.conf", renderKeepalived(node.hostname, node.syncGroup)),
    file("/etc/systemd/system/keepalived.service.d/ha-cluster.conf", renderKeepalivedDropIn(node.syncGroup)),
    ...renderCheckerFiles(plan, node),
    ...renderOutlierFiles(node.haproxy),
    renderSandboxDropIn("keepalived", KEEPALIVED_SANDBOX_OVERRIDES),
    file("/etc/haproxy/haproxy.cfg", renderHaproxy(node.haproxy)),
    ...renderCertificateLists(node.haproxy),
    ...renderBackendFiles(node.haproxy),
    ...renderAccessLogUnits(node.haproxy),
    ...renderAcmeFiles(plan, node),
    ...listRequiredLuaFiles(node.haproxy),
    renderSandboxDropIn("haproxy", HAPROXY_SANDBOX_OVERRIDES),
    ...renderDeployJumpFiles(plan),
  ];
  return node.host ? selectExistingHostFiles(plan, node, files) : files;
}

/** Renders one line "NAME VERSION" per pinned package; see packages.sh. */
function renderPinnedPackageVersions(plan: Plan): string {
  return plan.packages.map(({ name, version }) => `${name} ${version}\n`).join("");
}

/** A load balancer's secret files: the VRRP password, and the certificates with their private keys. */
export function renderLoadBalancerSecretFiles(
  plan: Plan,
  vrrpPassword: string,
  keys: Record<string, string>,
): ConfigFile[] {
  return [
    secretFile(VRRP_PASSWORD_FILE, renderVrrpPassword(vrrpPassword)),
    ...plan.certificates.map(({ name, certificate }) =>
      secretFile(certificatePath(name), `${certificate.trimEnd()}\n${(keys[name] ?? "").trimEnd()}\n`),
    ),
  ];
}

/** Lists every VIP that keepalived may add to this server, for drop-vips.sh. */
function renderVips(node: PlannedLoadBalancer): string {
  return listVips(node)
    .map((vip) => `${vip.interface} ${vip.address}/${vip.prefixLength}\n`)
    .join("");
}

export function listVips({ syncGroup }: PlannedLoadBalancer): VirtualAddress[] {
  return syncGroup.instances.flatMap((each) => [
    each.virtualAddress,
    ...each.additionalAddresses,
    ...each.excludedAddresses,
  ]);
}

/** Lists the addresses that checker.pl or check-network.sh pings. */
export function renderPingTargets({ networks, externalInterface }: PlannedLoadBalancer): string {
  // fe80::/10 exists on every link, so ping needs the interface name.
  const withInterface = (gateway: string): string =>
    gateway.startsWith("fe80:") ? `${gateway}%${externalInterface}` : gateway;
  return networks
    .map(({ name, source, gateway = "-", peers }) => `${[name, source, withInterface(gateway), ...peers].join(" ")}\n`)
    .join("");
}

/**
 * The kernel settings of a load balancer. `ip_nonlocal_bind` is not needed, because haproxy binds with `transparent`.
 */
const LOAD_BALANCER_SYSCTLS = `# Load balancers route for the internal network. This comes first, because changing it resets other settings.
net.ipv4.ip_forward = 1
${BASE_SYSCTLS}${UNSENT_DATA_SYSCTL}`;
