/** Settings for three manually configured load balancers, like those in the article that the project is based on. */
export interface HandwrittenSettings {
  vip: string;
  internalVip: string;
  /** The VRRP password, stored in plain text in keepalived.conf, as is common. */
  password: string;
  /** The `address:port` of each backend server. */
  backends: readonly string[];
  /** PEM file with the key, for HTTPS. */
  certificate?: string;
  /** Whether haproxy.cfg has {@link ACCESS_RULES}. */
  hasAccessRules?: boolean;
}

export const STATS_PASSWORD = "stats-pw-of-the-tests";

/** Frontend rules that a takeover drops. */
export const ACCESS_RULES = ["http-request deny if { path_beg /private }", `stats auth ops:${STATS_PASSWORD}`];

/** The digests in the `acceptLostRules` line that a refusal prints. */
export function parseLostRuleDigests(output: string): string[] {
  const list = /acceptLostRules: \[(.+?)\]/.exec(output)?.[1];
  if (list === undefined) throw new Error(`No acceptLostRules line in:\n${output}`);
  return list.split(", ");
}

/** Renders a keepalived.conf with a shared password, one router ID per network, `state EQUAL` and multicast. */
export function renderHandwrittenKeepalived({ vip, internalVip, password }: HandwrittenSettings): string {
  const instance = (name: string, device: string, id: number, address: string): string => `
vrrp_instance ${name} {
     interface ${device}
     virtual_router_id ${id}
     state EQUAL
     advert_int 1

     authentication {
        auth_type PASS
        auth_pass ${password}
     }
     virtual_ipaddress {
        ${address}
     }
}
`;
  return `vrrp_sync_group VG_1 {
     group {
        EXTERN
        INTERN
     }
}
${instance("EXTERN", "eth0", 12, vip)}${instance("INTERN", "eth1", 13, internalVip)}`;
}

export function renderHandwrittenHaproxy({ vip, backends, certificate, hasAccessRules }: HandwrittenSettings): string {
  const rules = hasAccessRules ? ACCESS_RULES.map((rule) => `    ${rule}\n`).join("") : "";
  const https = certificate === undefined ? "" : `    bind ${vip}:443 transparent ssl crt ${certificate}\n`;
  const servers = backends.map((backend, index) => `    server app${index + 1} ${backend} check\n`).join("");
  return `global
    user haproxy
    group haproxy
defaults
    mode http
    timeout connect 3s
    timeout client 60s
    timeout server 60s
frontend http-in
    bind ${vip}:80 transparent
${https}    option forwardfor
    option httpclose
    http-request add-header X-Real-IP %[src]
${rules}    default_backend appserver
backend appserver
    balance roundrobin
${servers}`;
}

/**
 * Returns a script that prints the host state that ha-cluster must restore when it releases the host: files with their
 * modes, owners and checksums, unit states, kernel settings, and all addresses except the VIPs.
 */
export function hostSnapshotScript(vips: readonly string[]): string {
  const directories = "etc opt var/lib/ha-cluster";
  const notVips = vips.map((vip) => `-e ' ${vip}/'`).join(" ");
  return [
    "cd /",
    `find ${directories} -xdev ! -type d -print0 2>/dev/null | sort -z | xargs -0 stat -c '%n %a %U:%G %s'`,
    "find etc -xdev -type f -print0 | sort -z | xargs -0 sha256sum",
    "find etc/keepalived etc/haproxy etc/network -type d -printf '%p %m %u:%g\\n' | sort",
    "systemctl is-enabled haproxy keepalived nftables",
    "systemctl is-active haproxy keepalived",
    "sysctl net.ipv4.ip_nonlocal_bind net.ipv4.ip_forward",
    "nft list ruleset",
    `ip -o addr show scope global | awk '{ print "address", $2, $4 }' | grep -v ${notVips}`,
    "ip -4 route show default; ip -6 route show default",
  ].join("; ");
}
