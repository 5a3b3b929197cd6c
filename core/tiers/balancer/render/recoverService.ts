import { SERVER_SCRIPTS_DIR } from "../../../base/file.ts";

/**
 * The systemd unit that rolls back an interrupted configuration push at boot, before any service reads the half-updated
 * files.
 */
export const BOOT_ROLLBACK_UNIT = `[Unit]
Description=Roll back a push that a power failure interrupted
DefaultDependencies=no
RequiresMountsFor=/etc /var/lib/ha-cluster ${SERVER_SCRIPTS_DIR}
ConditionPathExists=/var/lib/ha-cluster/journal
After=local-fs.target
Before=network-pre.target networking.service nftables.service systemd-sysctl.service haproxy.service keepalived.service
Conflicts=shutdown.target
Before=shutdown.target

[Service]
Type=oneshot
ExecStart=${SERVER_SCRIPTS_DIR}/recover.sh

[Install]
WantedBy=sysinit.target
`;
