import type { InternalServer, Plan } from "../plan/plan";
import { SERVER_SCRIPTS_DIR, type ConfigFile, file } from "../base/file";
import { renderOperatorSshKeyFiles, SSHD_LIMITS_FILE } from "./logins";
import {
  internalServerInterfaceStanzas,
  BASE_SYSCTLS,
  renderInterfaceAddressList,
  renderInterfaces,
  renderNameServers,
  type InterfaceStanza,
} from "./network";
import { type NftablesOptions, renderNftables } from "./nftables";
import { renderAutoUpgradeExclusions } from "./updates";
import { firewallZoneOf } from "../plan/firewall";

export const SYSCTL_FILE = "/etc/sysctl.d/50-ha-cluster.conf";

export const CONNTRACK_DROP_IN = file(
  "/etc/systemd/system/nftables.service.d/ha-cluster.conf",
  `[Service]\nExecStartPost=-${SERVER_SCRIPTS_DIR}/connection-table.sh\n`,
);

/** What a tier contributes to its servers' system files. */
interface SystemSettings extends NftablesOptions {
  sysctls?: string;
  /** The packages and services that only `ha-cluster patch` may upgrade and restart. */
  heldPackages: readonly string[] | undefined;
  services?: readonly string[];
}

/** Renders the network, firewall and other system files of a server behind the load balancers. */
export function renderSystemFiles(
  plan: Plan,
  node: InternalServer,
  { sysctls = BASE_SYSCTLS, heldPackages, services, ...firewall }: SystemSettings,
): ConfigFile[] {
  const stanzas = internalServerInterfaceStanzas(plan, node);
  return [
    ...renderBootNetworkFiles(plan, stanzas),
    file("/etc/ha-cluster/addresses", renderInterfaceAddressList(stanzas)),
    file(SYSCTL_FILE, sysctls),
    file("/etc/nftables.conf", renderNftables([{ flows: plan.firewall.flows[firewallZoneOf(node)]! }], firewall)),
    CONNTRACK_DROP_IN,
    ...renderOperatorSshKeyFiles(plan),
    SSHD_LIMITS_FILE,
    ...renderAutoUpgradeExclusions(heldPackages, services),
  ];
}

/** The files that configure the network at the next boot; see boot-network.sh. */
export function renderBootNetworkFiles({ nameservers }: Plan, stanzas: readonly InterfaceStanza[]): ConfigFile[] {
  return [
    file("/etc/network/interfaces", renderInterfaces(stanzas, nameservers)),
    ...(nameservers.length > 0 ? [file("/etc/resolv.conf", renderNameServers(nameservers))] : []),
  ];
}
