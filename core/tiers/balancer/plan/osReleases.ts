import type { OsRelease } from "../../../hosts/hosts.ts";

export type KeepalivedFeatures = ReturnType<typeof listKeepalivedFeatures>;
export type HaproxyFeatures = ReturnType<typeof listHaproxyFeatures>;

interface DaemonFeatures {
  keepalived: KeepalivedFeatures;
  haproxy: HaproxyFeatures;
}

/** The keepalived and haproxy versions that each OS release ships, and their features. */
export const DAEMON_FEATURES_BY_OS_RELEASE: Record<OsRelease, DaemonFeatures> = {
  "ubuntu-16.04": { keepalived: listKeepalivedFeatures("1.2.19"), haproxy: listHaproxyFeatures("1.6.3") },
  "ubuntu-18.04": { keepalived: listKeepalivedFeatures("1.3.9"), haproxy: listHaproxyFeatures("1.8.8") },
  "ubuntu-20.04": { keepalived: listKeepalivedFeatures("2.0.19"), haproxy: listHaproxyFeatures("2.0.13") },
  "ubuntu-22.04": { keepalived: listKeepalivedFeatures("2.2.4"), haproxy: listHaproxyFeatures("2.4.14") },
  "ubuntu-24.04": { keepalived: listKeepalivedFeatures("2.2.8"), haproxy: listHaproxyFeatures("2.8.5") },
  "debian-11": { keepalived: listKeepalivedFeatures("2.1.5"), haproxy: listHaproxyFeatures("2.2.9") },
  "debian-12": { keepalived: listKeepalivedFeatures("2.2.7"), haproxy: listHaproxyFeatures("2.6.12") },
  "debian-13": { keepalived: listKeepalivedFeatures("2.3.3"), haproxy: listHaproxyFeatures("3.0.11") },
};

/** The features of a distribution's keepalived, taken from its keepalived.conf(5) and tested with its daemon. */
function listKeepalivedFeatures(version: string) {
  return {
    version,
    /** `keepalived -t` validates a configuration without running it. */
    supportsConfigTest: isAtLeast(version, "2.0.19"),
    /**
     * Whether keepalived logs "Reload complete". Older versions do not report the result of a reload, so they are
     * restarted instead.
     */
    logsReloadResult: isAtLeast(version, "2.2"),
    /**
     * Whether keepalived supports `script_user` and `enable_script_security`. Versions that support them fail
     * `keepalived -t` without them.
     */
    supportsScriptSecurity: isAtLeast(version, "1.3"),
    /** Whether keepalived supports `vrrp_garp_master_refresh`. */
    supportsGarpRefresh: isAtLeast(version, "1.3"),
    /**
     * Whether keepalived supports `track_script` in a sync group. Older versions ignore it there, 1.2 silently. For
     * those, each instance tracks the scripts, and the group needs `global_tracking` for the weights to have any
     * effect.
     */
    supportsSyncGroupTrackScript: isAtLeast(version, "2.0"),
    /** Whether keepalived supports `track_file`, through which the resident checker changes its priority. */
    supportsTrackFile: isAtLeast(version, "2.1"),
    /** Whether a VRRP instance needs `native_ipv6` before its unicast peers may be IPv6 addresses. */
    needsNativeIpv6Keyword: !isAtLeast(version, "1.3"),
    /**
     * IPv6 adverts carry a link-local address instead of a VIP, so that VIPs can be added and removed without changing
     * the adverts. keepalived 2.0 requires this, and older versions may flap while adverts differ. From 2.1, a sync
     * group is stable as long as one instance receives adverts. The address needs no allowed address pair: keepalived
     * adds a /128 as deprecated, so it is never used as a source.
     */
    advertisesLinkLocalAddress: !isAtLeast(version, "2.1"),
    /**
     * Whether a VRRP backup adds the VIPs as soon as it preempts the master. Older versions add them one to three
     * adverts later.
     */
    preemptsImmediately: isAtLeast(version, "2.0"),
    /**
     * A VRRPv3 instance accepts traffic to its VIPs without `accept`. Older versions drop that traffic with iptables.
     */
    acceptsVipTrafficByDefault: isAtLeast(version, "1.3"),
    /**
     * Whether the keepalived package ships Debian's systemd unit. The upstream unit has `KillMode=process`, so the
     * children of a killed keepalived keep the VIPs.
     */
    hasDebianUnit: isAtLeast(version, "2.1"),
    /**
     * Whether keepalived supports `unicast_ttl` and a unicast peer's `min_ttl`. Older versions send IPv6 unicast
     * adverts with the host's default hop limit.
     */
    supportsUnicastTtl: isAtLeast(version, "2.1"),
  };
}

/** The features of a distribution's haproxy, taken from the configuration manual of that version. */
function listHaproxyFeatures(version: string) {
  return {
    version,
    /** `haproxy -c -dW` treats warnings as errors. */
    supportsStrictConfigCheck: isAtLeast(version, "2.2"),
    /** Whether the haproxy package's systemd unit runs a master process that listens on /run/haproxy-master.sock. */
    hasMasterSocket: isAtLeast(version, "2.0"),
    /** The package's systemd unit provides /dev/log in /var/lib/haproxy, so haproxy can chroot there and still log. */
    chroot: isAtLeast(version, "2.6"),
    /** Whether haproxy supports `expose-fd listeners` on the stats socket, so that a reload loses no connection. */
    supportsExposeFdListeners: isAtLeast(version, "1.8"),
    hardStopAfter: isAtLeast(version, "1.8"),
    /** Whether haproxy supports `fd-hard-limit`. Without it, `maxconn` must be set to a fixed number. */
    fdHardLimit: isAtLeast(version, "2.6"),
    /** Whether haproxy supports `ssl-min-ver` and `alpn h2`. */
    modernTls: isAtLeast(version, "1.8"),
    /** Whether haproxy supports `ssl-default-bind-curves`. */
    supportsDefaultBindCurves: isAtLeast(version, "2.2"),
    /** Whether haproxy supports `.if openssl_version_atleast(…)`. */
    canTestOpensslVersion: isAtLeast(version, "2.5"),
    /** Whether haproxy supports the action `set-var-fmt`. */
    supportsSetVarFmt: isAtLeast(version, "2.5"),
    /** Whether haproxy includes the Prometheus exporter. Without it, the metrics port serves haproxy's stats page. */
    prometheus: isAtLeast(version, "2.0"),
    /** Whether haproxy supports `http-request return`. */
    supportsHttpRequestReturn: isAtLeast(version, "2.2"),
    /** Whether haproxy supports `option idle-close-on-response`. */
    supportsIdleCloseOnResponse: isAtLeast(version, "2.4"),
    /**
     * Whether haproxy supports `http-check send`. Until 2.6, headers may also follow the HTTP version in `option
     * httpchk`.
     */
    supportsHttpCheckSend: isAtLeast(version, "2.2"),
    /** Whether haproxy's `ipmask` converter accepts a second mask for IPv6. */
    supportsIpv6Mask: isAtLeast(version, "1.9"),
    /**
     * Whether haproxy supports `http-request del-header … -m reg`. Older versions delete headers only by exact name.
     */
    canDeleteHeadersByRegex: isAtLeast(version, "2.4"),
    /** Whether haproxy supports `http-request wait-for-body`. */
    supportsWaitForBody: isAtLeast(version, "2.4"),
    /** Whether haproxy keeps idle server connections for each `sni` value. Older versions do not share them. */
    poolsConnectionsBySni: isAtLeast(version, "2.4"),
    /** Whether haproxy supports `http-request normalize-uri`. */
    supportsNormalizeUri: isAtLeast(version, "2.4"),
    /** Whether haproxy has all keywords of render/backendOptions.ts, such as `http-after-response`. */
    supportsBackendOptions: isAtLeast(version, "2.2"),
  };
}

function isAtLeast(version: string, minimum: string): boolean {
  return version.localeCompare(minimum, "en", { numeric: true }) >= 0;
}
