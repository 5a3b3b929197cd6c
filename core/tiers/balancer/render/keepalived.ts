import { SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { SyncGroup, TrackFile, TrackScript, VirtualAddress, VrrpInstance } from "../plan/vrrp.ts";

/**
 * The file with keepalived's `authentication` block. It is separate, so that `pulumi preview` can show keepalived.conf
 * without the password.
 */
export const VRRP_PASSWORD_FILE = "/etc/keepalived/password.conf";

/** Renders keepalived.conf(5). */
export function renderKeepalived(hostname: string, group: SyncGroup): string {
  return [
    renderGlobalDefinitions(hostname, group),
    ...group.scripts.map(renderVrrpScript),
    ...group.files.map(renderTrackFile),
    renderSyncGroup(group),
    ...group.instances.map((vrrp) => renderVrrpInstance(vrrp, group)),
  ].join("\n");
}

function renderGlobalDefinitions(hostname: string, { release }: SyncGroup): string {
  const security = `    script_user root
    enable_script_security
`;
  const refresh = `    # Neighbours that missed the first gratuitous ARP or NA (a healed partition) learn the master within a second.
    vrrp_garp_master_refresh 1
`;
  return `global_defs {
    router_id ${hostname}
${release.supportsScriptSecurity ? security : ""}${release.supportsGarpRefresh ? refresh : ""}}
`;
}

function renderVrrpScript(script: TrackScript): string {
  return `vrrp_script ${script.name} {
    script "${script.script}"
    interval ${script.interval}
    timeout ${script.timeout}
    fall ${script.fall}
    rise ${script.rise}
    weight ${script.weight}
}
`;
}

function renderTrackFile({ name, path, weight }: TrackFile): string {
  return `track_file ${name} {
    file "${path}"
    weight ${weight}
}
`;
}

function renderTrackLists({ scripts, files }: SyncGroup): string {
  const renderList = (keyword: string, tracked: readonly { name: string }[]): string =>
    tracked.length === 0 ? "" : `    ${keyword} {\n${tracked.map(({ name }) => `        ${name}\n`).join("")}    }\n`;
  return renderList("track_script", scripts) + renderList("track_file", files);
}

function renderSyncGroup(group: SyncGroup): string {
  return `vrrp_sync_group ${group.name} {
    group {
${indentLines(
  8,
  group.instances.map((each) => each.name),
)}
    }
${group.release.supportsSyncGroupTrackScript ? renderTrackLists(group) : "    global_tracking\n"}    notify "${SERVER_SCRIPTS_DIR}/notify.sh"
}
`;
}

function renderVrrpInstance(vrrp: VrrpInstance, group: SyncGroup): string {
  return `vrrp_instance ${vrrp.name} {
    state BACKUP
    interface ${vrrp.interface}
    virtual_router_id ${vrrp.routerId}
    priority ${vrrp.priority}
    advert_int ${vrrp.advertInterval}
    version ${vrrp.version}
${vrrp.version === 3 && !group.release.acceptsVipTrafficByDefault ? "    accept\n" : ""}${group.release.needsNativeIpv6Keyword && vrrp.sourceIp.includes(":") ? "    native_ipv6\n" : ""}${renderAdvertTransport(vrrp, group)}${
    vrrp.authentication ? `    include ${VRRP_PASSWORD_FILE}\n` : ""
  }${group.release.supportsSyncGroupTrackScript ? "" : renderTrackLists(group)}    virtual_ipaddress {
${indentLines(8, [vrrp.virtualAddress, ...vrrp.additionalAddresses].map(formatVirtualAddress))}
    }
${renderExcludedAddresses(vrrp.excludedAddresses)}${vrrp.extraLines?.length ? `${indentLines(4, vrrp.extraLines)}\n` : ""}}
`;
}

/**
 * Renders a VRRP instance's unicast or multicast settings. Adverts are sent with a TTL of 255, which every router
 * decrements (RFC 5798 section 5.1.1.3). By default, keepalived checks the TTL only for multicast.
 */
function renderAdvertTransport(
  { sourceIp, transport, peers, onLinkPeers }: VrrpInstance,
  { release }: SyncGroup,
): string {
  if (transport === "multicast") return `    mcast_src_ip ${sourceIp}\n`;
  return `${release.supportsUnicastTtl ? "    unicast_ttl 255\n" : ""}    unicast_src_ip ${sourceIp}
    unicast_peer {
${indentLines(
  8,
  peers.map((peer) => (onLinkPeers.includes(peer) ? `${peer} min_ttl 255` : peer)),
)}
    }
`;
}

function renderExcludedAddresses(addresses: VirtualAddress[]): string {
  if (addresses.length === 0) return "";
  return `    virtual_ipaddress_excluded {
${indentLines(8, addresses.map(formatVirtualAddress))}
    }
`;
}

function formatVirtualAddress(vip: VirtualAddress): string {
  return `${vip.address}/${vip.prefixLength} dev ${vip.interface}`;
}

function indentLines(indent: number, texts: readonly string[]): string {
  return texts.map((text) => " ".repeat(indent) + text).join("\n");
}

/**
 * Renders the systemd drop-in that removes the VIPs that a killed keepalived leaves behind, which would otherwise
 * conflict with the new master.
 */
export function renderKeepalivedDropIn({ release }: SyncGroup): string {
  // systemd before 230 reads the start limit from [Service], and later versions still accept it there.
  const upstreamUnitOverrides = `StartLimitInterval=0
KillMode=control-group
`;
  return `[Unit]
StartLimitIntervalSec=0

[Service]
${release.hasDebianUnit ? "" : upstreamUnitOverrides}ExecStartPre=${SERVER_SCRIPTS_DIR}/drop-vips.sh
ExecStopPost=${SERVER_SCRIPTS_DIR}/drop-vips.sh
Restart=on-failure
RestartSec=1
`;
}

/** Renders {@link VRRP_PASSWORD_FILE}. Only the first 8 characters of the password are used (RFC 2338). */
export function renderVrrpPassword(password: string): string {
  return `authentication {
    auth_type PASS
    auth_pass ${password}
}
`;
}
