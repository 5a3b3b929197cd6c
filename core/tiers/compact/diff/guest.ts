import { deriveMacAddress } from "../../../hosts/render/hostInstallation.ts";
import { quoteForShell } from "../../../base/shell.ts";
import type { Change } from "../../../diff/change.ts";
import type { InternalServer, Plan, PlannedLoadBalancer } from "../../../plan/plan.ts";
import {
  internalServerInterfaceStanzas,
  loadBalancerInterfaceStanzas,
  renderInterfaces,
  renderNameServers,
} from "../../../push/render/network.ts";
import type { KeyPair } from "../../../secrets/openssh.ts";
import { formatSshUserAndKeyVersions } from "../../../state/login.ts";
import { hostIdOf } from "../plan/hosts.ts";
import type { GuestRecord } from "../../../state/deployed.ts";

export type Guest = PlannedLoadBalancer | InternalServer;

/** The share of the CPU, in percent of a host process's, that a guest gets while the host is busy. */
const CPU_WEIGHTS: Partial<Record<Guest["role"], number>> = { "load-balancer": 800, "app-server": 100 };
const DATA_SERVER_CPU_WEIGHT = 400;

/**
 * Describes the guest that this run is to leave on its host.
 *
 * @param run the number of this `pulumi up`, which names a new installation
 */
export function planGuestRecord(plan: Plan, node: Guest, change: Change, run: number): GuestRecord {
  const isThis = ({ planned }: { planned: { id: string } }): boolean => planned.id === node.id;
  const deployed = [...change.kept, ...change.unfinished].find(isThis)?.current.guest;
  const isRepaired = change.kept.some(isThis) && !change.protectedServers.includes(node.id);
  const { installation, replaces } =
    deployed && !isRepaired ? deployed : { installation: run, replaces: deployed?.installation };
  return {
    host: hostIdOf(node),
    installation,
    ...(replaces !== undefined && { replaces }),
    size: change.postponed.some(isThis) ? deployed!.size : node.guest!,
    hostname: node.hostname,
    user: formatSshUserAndKeyVersions(plan),
    addresses: {
      ...(node.role === "load-balancer" && { external: [node.external.ipv4, node.external.ipv6 ?? []].flat() }),
      internal: [node.internal],
    },
  };
}

/** Renders the variables of guest.sh. */
export function renderGuestSettings(plan: Plan, node: Guest, { installation, replaces, size }: GuestRecord): string {
  const settings = {
    ROLE: node.role,
    INSTALLATION: installation,
    REPLACES: replaces,
    MEMORY_LIMIT: size.memory,
    DISK_GIB: size.disk,
    CPU_WEIGHT: CPU_WEIGHTS[node.role] ?? DATA_SERVER_CPU_WEIGHT,
    ADDRESS: node.internal,
    INTERFACE: node.internalInterface,
    ...(node.role === "load-balancer" && {
      VIP: plan.internal.vip,
      EXTERNAL_INTERFACE: node.externalInterface,
      ...(plan.source === "dedicated" && {
        EXTERNAL_MAC: deriveMacAddress(plan, node.id),
        EXTERNAL_GATEWAY: plan.external.ipv4.gateway,
        PARENT: plan.compact!.interface,
      }),
    }),
    ...(node.role === "app-server" && node.shared?.length && { EXPORT: plan.nfsExport, FOLDER: node.serversNamed }),
  };
  return Object.entries(settings)
    .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${quoteForShell(String(value))}`))
    .join(" ");
}

/**
 * Renders the script that gives a new guest its name, network, host key and login, as cloud-init does for a server.
 *
 * @param loginScript the text of login.sh
 */
export function renderFirstBootScript(
  plan: Plan,
  node: Guest,
  hostKey: KeyPair,
  publicKey: string,
  loginScript: string,
): string {
  const stanzas =
    node.role === "load-balancer"
      ? loadBalancerInterfaceStanzas(plan, node)
      : internalServerInterfaceStanzas(plan, node);
  const write = (path: string, text: string): string => `printf %s ${quoteForShell(text)} >${path}`;
  return `set -eu
umask 022
ifdown -a --exclude lo
rm -f /etc/resolv.conf /etc/ssh/ssh_host_*
hostname ${node.hostname}
${write("/etc/hostname", `${node.hostname}\n`)}
${write("/etc/hosts", `127.0.0.1 localhost\n127.0.1.1 ${node.hostname}\n::1 localhost ip6-localhost ip6-loopback\n`)}
${write("/etc/resolv.conf", renderNameServers(plan.nameservers))}
${write("/etc/network/interfaces", renderInterfaces(stanzas, plan.nameservers))}
(umask 077 && ${write(`/etc/ssh/ssh_host_${hostKey.kind}_key`, hostKey.privateKey)})
${write(`/etc/ssh/ssh_host_${hostKey.kind}_key.pub`, `${hostKey.publicKey}\n`)}
(set -- ${plan.sshUser} ${quoteForShell(publicKey)}
${loginScript})
ifup -a
systemctl -q enable ssh
systemctl restart ssh
sync -f /
`;
}
