import { type ConfigFile, file, secretFile, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { parseNetworkOrThrow } from "../../../plan/addresses.ts";
import type { Plan } from "../../../plan/plan.ts";
import type { HostServer } from "../../../plan/servers.ts";
import { renderOperatorSshKeyFiles, SSHD_LIMITS_FILE } from "../../../push/render/logins.ts";
import { renderNftables } from "../../../push/render/nftables.ts";
import { CONNTRACK_DROP_IN } from "../../../push/render/system.ts";
import { renderAutoUpgradeExclusions } from "../../../push/render/updates.ts";
import { OVERLAY_PORTS } from "../plan/hosts.ts";
import type { FirewallRule } from "../../../plan/firewall.ts";

export const HOST_SERVICE = "ha-cluster-host.service";

/** Renders a host's files. Its own network configuration stays the operator's or the cloud's. */
export function renderHostFiles(plan: Plan, node: HostServer): ConfigFile[] {
  const { cidr } = plan.internal;
  const vxlan: FirewallRule = { family: "ipv4", protocol: "udp", port: OVERLAY_PORTS.vxlan, from: [], why: "overlay" };
  const inputs = [{ flows: plan.firewall.flows.host! }, { device: "ha-wg", flows: [vxlan] }];
  const address = `${node.internal}/${parseNetworkOrThrow(cidr).prefixLength}`;
  return [
    file("/etc/ha-cluster/host", `SLOT=${node.slot}\nADDRESS=${address}\nVXLAN_PORT=${OVERLAY_PORTS.vxlan}\n`),
    secretFile("/etc/wireguard/ha-wg.conf", `[Interface]\nListenPort = ${OVERLAY_PORTS.wireguard}\nTable = off\n`),
    file("/etc/nftables.conf", renderNftables(inputs).replace("\n", `\n${renderGuestFilter(cidr)}`)),
    file(`/etc/systemd/system/${HOST_SERVICE}`, HOST_UNIT),
    file("/etc/systemd/system/ha-cluster-export@.service", EXPORT_UNIT),
    file("/etc/sysctl.d/60-ha-cluster-host.conf", HOST_SYSCTLS),
    CONNTRACK_DROP_IN,
    ...renderOperatorSshKeyFiles(plan),
    SSHD_LIMITS_FILE,
    ...renderAutoUpgradeExclusions(["^incus", "^lxcfs$", "^liblxc"], ["incus(-.+)?", "lxcfs", "ha-cluster-host"]),
  ];
}

/** Limits each guest to its own addresses. guest.sh fills the sets, so a new guest needs no push to its host. */
function renderGuestFilter(internal: string): string {
  return `table bridge ha_guests
delete table bridge ha_guests
table bridge ha_guests {
    set ports { type ifname . ether_addr; }
    set addresses { type ifname . ipv4_addr; }
    set gateways { type ifname; }
    chain from_guest {
        type filter hook prerouting priority filter; policy accept;
        iifname != "hag*" accept
        iifname . ether saddr != @ports drop
        ether type arp iifname . arp saddr ether != @ports drop
        iifname . ip saddr @addresses accept
        iifname . arp saddr ip @addresses accept
        iifname @gateways ip saddr != ${internal} accept
        iifname @gateways arp saddr ip != ${internal} accept
        drop
    }
    chain to_guest {
        type filter hook postrouting priority filter; policy accept;
        # A bridge floods a frame whose destination it has not learned.
        oifname "hag*" ether daddr & 01:00:00:00:00:00 == 00:00:00:00:00:00 oifname . ether daddr != @ports drop
    }
}
include "/etc/ha-cluster-guests/*.nft"
`;
}

/** It has no ExecStop, because a bridge that is created again has lost its guests. */
const HOST_UNIT = `[Unit]
Description=Overlay network and disks of the guests
After=nftables.service network.target
Before=incus.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=${SERVER_SCRIPTS_DIR}/host.sh up
ExecReload=${SERVER_SCRIPTS_DIR}/host.sh up

[Install]
WantedBy=multi-user.target incus.service
`;

const EXPORT_UNIT = `[Unit]
Description=Shared folders of the guest %i
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
Type=oneshot
RemainAfterExit=yes
EnvironmentFile=/etc/ha-cluster-guests/%i.export
ExecStart=mount -t nfs4 -o hard,timeo=50,lookupcache=positive,nosuid,nodev \${SOURCE} /var/lib/ha-cluster-guests/%i.shared
ExecStop=umount --lazy --no-canonicalize --internal-only /var/lib/ha-cluster-guests/%i.shared
TimeoutSec=30
Restart=on-failure
RestartSec=5

[Install]
WantedBy=multi-user.target
`;

const HOST_SYSCTLS = `# All guests share these limits.
fs.inotify.max_user_instances = 8192
kernel.keys.maxkeys = 2000
net.ipv4.neigh.default.gc_thresh2 = 4096
net.ipv4.neigh.default.gc_thresh3 = 8192
`;
