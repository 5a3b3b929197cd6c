import { type ConfigFile, file } from "../../../base/file.ts";
import type { StoragePlan } from "../../../plan/servers.ts";
import { STORAGE_PORTS, STORAGE_TIMERS } from "../storage.ts";

export function renderCorosyncConfig({ servers }: StoragePlan): string {
  const nodes = servers.map(
    ({ hostname, nodeId, internal }) => `    node {
        name: ${hostname}
        nodeid: ${nodeId}
        ring0_addr: ${internal}
    }
`,
  );
  return `totem {
    version: 2
    cluster_name: storage
    transport: knet
    crypto_cipher: aes256
    crypto_hash: sha256
    token: ${STORAGE_TIMERS.corosyncToken * 1000}
    interface {
        linknumber: 0
        mcastport: ${STORAGE_PORTS.corosync}
    }
}

quorum {
    provider: corosync_votequorum
}

logging {
    to_syslog: yes
}

nodelist {
${nodes.join("")}}
`;
}

const DELAY_AFTER_BOOT = `# Pacemaker exits if this server rejoins the cluster while the other servers are still fencing it.
ExecStartPre=/bin/sh -c 'until [ $$(cut -d . -f 1 /proc/uptime) -ge ${STORAGE_TIMERS.rejoinAfterBoot} ]; do sleep 2; done'
TimeoutStartSec=180
`;

/** The configuration of diskless SBD, which resets a server through its watchdog when the server loses quorum. */
export const SBD_FILES: ConfigFile[] = [
  file(
    "/etc/default/sbd",
    `SBD_PACEMAKER=yes
SBD_SYNC_RESOURCE_STARTUP=yes
SBD_WATCHDOG_DEV=/dev/watchdog
SBD_WATCHDOG_TIMEOUT=${STORAGE_TIMERS.watchdog}
# Flushing would block, because DRBD suspends I/O when it loses its peer.
SBD_TIMEOUT_ACTION=noflush,reboot
`,
  ),
  file(
    "/etc/systemd/system/sbd.service.d/ha-cluster.conf",
    `[Unit]
After=network-online.target

[Service]
# Use the kernel's software watchdog if the hypervisor provides no watchdog device.
ExecStartPre=/bin/sh -c '[ -e /dev/watchdog ] || modprobe softdog'
${DELAY_AFTER_BOOT}`,
  ),
  file("/etc/systemd/system/corosync.service.d/ha-cluster.conf", `[Service]\n${DELAY_AFTER_BOOT}`),
];
