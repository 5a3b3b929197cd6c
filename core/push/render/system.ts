import type { InternalServer, Plan, PlannedLoadBalancer } from "../../plan/plan.ts";
import { SERVER_SCRIPTS_DIR, type ConfigFile, file } from "../../base/file.ts";
import { renderOperatorSshKeyFiles, SSHD_LIMITS_FILE } from "./logins.ts";
import {
  internalServerInterfaceStanzas,
  BASE_SYSCTLS,
  renderInterfaceAddressList,
  renderInterfaces,
  renderNameServers,
  loadBalancerInterfaceStanzas,
} from "./network.ts";
import { type NftablesOptions, renderNftables } from "./nftables.ts";
import { renderAutoUpgradeExclusions } from "./updates.ts";
import { firewallZoneOf } from "../../plan/firewall.ts";

/** Records `internal.gateway`. A server's default route does not show whether it leads to a router or to a VIP. */
export const INTERNAL_GATEWAY_FILE = "/etc/ha-cluster/internal-gateway";

export const CONNTRACK_DROP_IN = file(
  "/etc/systemd/system/nftables.service.d/ha-cluster.conf",
  `[Service]\nExecStartPost=-${SERVER_SCRIPTS_DIR}/connection-table.sh\n`,
);

/** What a role contributes to its servers' system files. */
interface SystemSettings extends NftablesOptions {
  sysctls?: string;
  /** The packages and services that only `ha-cluster patch` may upgrade and restart. */
  heldPackages?: readonly string[];
  services?: readonly string[];
}

/** Renders a server's network, firewall and other system files. */
export function renderSystemFiles(
  plan: Plan,
  node: PlannedLoadBalancer | InternalServer,
  { sysctls = BASE_SYSCTLS, heldPackages, services, ...firewall }: SystemSettings,
): ConfigFile[] {
  const isBalancer = node.role === "load-balancer";
  const stanzas = isBalancer ? loadBalancerInterfaceStanzas(plan, node) : internalServerInterfaceStanzas(plan, node);
  const routes = stanzas.flatMap((each) => each.routes ?? []);
  const translatesFloatingIps = node.role === "app-server" && plan.external.routed !== undefined;
  const { nameservers } = plan;
  const { flows, appGroupFlows } = plan.firewall;
  const inputs = isBalancer
    ? [
        { device: node.externalInterface, flows: flows["lb-external"] },
        { device: node.internalInterface, flows: flows["lb-internal"] },
      ]
    : [{ flows: node.role === "app-server" ? appGroupFlows[node.group]! : flows[firewallZoneOf(node)]! }];
  return [
    // These two take effect at the next boot; see boot-network.sh.
    file("/etc/network/interfaces", renderInterfaces(stanzas, nameservers)),
    ...(nameservers.length > 0 ? [file("/etc/resolv.conf", renderNameServers(nameservers))] : []),
    file("/etc/ha-cluster/addresses", renderInterfaceAddressList(stanzas)),
    ...(routes.length > 0 ? [file("/etc/ha-cluster/routes", `${routes.join("\n")}\n`)] : []),
    ...(plan.internal.gateway === undefined ? [] : [file(INTERNAL_GATEWAY_FILE, `${plan.internal.gateway}\n`)]),
    file("/etc/sysctl.d/50-ha-cluster.conf", sysctls),
    file("/etc/nftables.conf", renderNftables(inputs, { ...firewall, translatesFloatingIps })),
    CONNTRACK_DROP_IN,
    ...renderOperatorSshKeyFiles(plan),
    SSHD_LIMITS_FILE,
    ...renderAutoUpgradeExclusions(heldPackages, services),
  ];
}
