import type { OsRelease } from "../../../hosts/hosts.ts";

/** The features of an OS release's keepalived, taken from its keepalived.conf(5) and tested with its daemon. */
export interface KeepalivedFeatures {
  version: string;
  /** `keepalived -t` validates a configuration without running it (from 2.0.19). */
  supportsConfigTest: boolean;
  /**
   * Whether keepalived logs "Reload complete" (from 2.2). Older versions do not report the result of a reload, so they
   * are restarted instead.
   */
  logsReloadResult: boolean;
  /**
   * Whether keepalived supports `script_user` and `enable_script_security`. Versions that support them fail
   * `keepalived -t` without them.
   */
  supportsScriptSecurity: boolean;
  /** Whether keepalived supports `vrrp_garp_master_refresh`. */
  supportsGarpRefresh: boolean;
  /**
   * Whether keepalived supports `track_script` in a sync group (from 2.0). Older versions ignore it there, 1.2
   * silently. For those, each instance tracks the scripts, and the group needs `global_tracking` for the weights to
   * have any effect.
   */
  supportsSyncGroupTrackScript: boolean;
  /** Whether keepalived supports `track_file` (from 2.1), through which the resident checker changes its priority. */
  supportsTrackFile: boolean;
  /** Whether a VRRP instance needs `native_ipv6` before its unicast peers may be IPv6 addresses. */
  needsNativeIpv6Keyword: boolean;
  /**
   * IPv6 adverts carry a link-local address instead of a VIP, so that VIPs can be added and removed without changing
   * the adverts. keepalived 2.0 requires this, and older versions may flap while adverts differ. From 2.1, a sync group
   * is stable as long as one instance receives adverts. The address needs no allowed address pair: keepalived adds a
   * /128 as deprecated, so it is never used as a source.
   */
  advertisesLinkLocalAddress: boolean;
  /**
   * Whether a VRRP backup adds the VIPs as soon as it preempts the master (from keepalived 2.0). Older versions add
   * them one to three adverts later.
   */
  preemptsImmediately: boolean;
  /**
   * A VRRPv3 instance accepts traffic to its VIPs without `accept` (from 1.3). Older versions drop that traffic with
   * iptables.
   */
  acceptsVipTrafficByDefault: boolean;
  /**
   * Whether the keepalived package ships Debian's systemd unit. The upstream unit has `KillMode=process`, so the
   * children of a killed keepalived keep the VIPs.
   */
  hasDebianUnit: boolean;
  /**
   * Whether keepalived supports `unicast_ttl` and a unicast peer's `min_ttl` (from 2.1). Older versions send IPv6
   * unicast adverts with the host's default hop limit.
   */
  supportsUnicastTtl: boolean;
}

/** The features of an OS release's haproxy, taken from the configuration manual of that version. */
export interface HaproxyFeatures {
  version: string;
  /** `haproxy -c -dW` treats warnings as errors. */
  supportsStrictConfigCheck: boolean;
  /** Whether the haproxy package's systemd unit runs a master process that listens on /run/haproxy-master.sock. */
  hasMasterSocket: boolean;
  /** The package's systemd unit provides /dev/log in /var/lib/haproxy, so haproxy can chroot there and still log. */
  chroot: boolean;
  /** Whether haproxy supports `expose-fd listeners` on the stats socket, so that a reload loses no connection. */
  supportsExposeFdListeners: boolean;
  hardStopAfter: boolean;
  /** Whether haproxy supports `fd-hard-limit`. Without it, `maxconn` must be set to a fixed number. */
  fdHardLimit: boolean;
  /** Whether haproxy supports `ssl-min-ver` and `alpn h2`. */
  modernTls: boolean;
  /** Whether haproxy supports `ssl-default-bind-curves` (from 2.2). */
  supportsDefaultBindCurves: boolean;
  /** Whether haproxy supports `.if openssl_version_atleast(…)` (from 2.5). */
  canTestOpensslVersion: boolean;
  /** Whether haproxy includes the Prometheus exporter. Without it, the metrics port serves haproxy's stats page. */
  prometheus: boolean;
  /** Whether haproxy supports `http-request return`. */
  supportsHttpRequestReturn: boolean;
  /** Whether haproxy supports `option idle-close-on-response` (from 2.4). */
  supportsIdleCloseOnResponse: boolean;
  /**
   * Whether haproxy supports `http-check send` (from 2.2). Until 2.6, headers may also follow the HTTP version in
   * `option httpchk`.
   */
  supportsHttpCheckSend: boolean;
  /** Whether haproxy's `ipmask` converter accepts a second mask for IPv6 (from 1.9). */
  supportsIpv6Mask: boolean;
  /**
   * Whether haproxy supports `http-request del-header … -m reg` (from 2.4). Older versions delete headers only by exact
   * name.
   */
  canDeleteHeadersByRegex: boolean;
  /** Whether haproxy supports `http-request wait-for-body` (from 2.4). */
  supportsWaitForBody: boolean;
  /** Whether haproxy keeps idle server connections for each `sni` value (from 2.4). Older versions do not share them. */
  poolsConnectionsBySni: boolean;
  /** Whether haproxy supports `http-request normalize-uri` (from 2.4). */
  supportsNormalizeUri: boolean;
  /** Whether haproxy has all keywords of core/tiers/balancer/render/backendOptions.ts, such as `http-after-response` (from 2.2). */
  supportsBackendOptions: boolean;
}

export interface DaemonFeatures {
  keepalived: KeepalivedFeatures;
  haproxy: HaproxyFeatures;
}

const KEEPALIVED_2_2_FEATURES: Omit<KeepalivedFeatures, "version"> = {
  supportsConfigTest: true,
  logsReloadResult: true,
  supportsScriptSecurity: true,
  supportsGarpRefresh: true,
  supportsSyncGroupTrackScript: true,
  supportsTrackFile: true,
  needsNativeIpv6Keyword: false,
  advertisesLinkLocalAddress: false,
  preemptsImmediately: true,
  acceptsVipTrafficByDefault: true,
  hasDebianUnit: true,
  supportsUnicastTtl: true,
};

const HAPROXY_2_6_FEATURES: Omit<HaproxyFeatures, "version"> = {
  supportsStrictConfigCheck: true,
  hasMasterSocket: true,
  chroot: true,
  supportsExposeFdListeners: true,
  hardStopAfter: true,
  fdHardLimit: true,
  modernTls: true,
  supportsDefaultBindCurves: true,
  canTestOpensslVersion: true,
  prometheus: true,
  supportsHttpRequestReturn: true,
  supportsIdleCloseOnResponse: true,
  supportsHttpCheckSend: true,
  canDeleteHeadersByRegex: true,
  supportsWaitForBody: true,
  poolsConnectionsBySni: true,
  supportsNormalizeUri: true,
  supportsBackendOptions: true,
  supportsIpv6Mask: true,
};

/** The keepalived and haproxy versions that each OS release ships, and their features. */
export const DAEMON_FEATURES_BY_OS_RELEASE: Record<OsRelease, DaemonFeatures> = {
  "ubuntu-16.04": {
    keepalived: {
      version: "1.2.19",
      supportsConfigTest: false,
      logsReloadResult: false,
      supportsScriptSecurity: false,
      supportsGarpRefresh: false,
      supportsSyncGroupTrackScript: false,
      needsNativeIpv6Keyword: true,
      advertisesLinkLocalAddress: true,
      preemptsImmediately: false,
      acceptsVipTrafficByDefault: false,
      hasDebianUnit: false,
      supportsUnicastTtl: false,
      supportsTrackFile: false,
    },
    haproxy: {
      version: "1.6.3",
      supportsStrictConfigCheck: false,
      hasMasterSocket: false,
      chroot: false,
      supportsExposeFdListeners: false,
      hardStopAfter: false,
      fdHardLimit: false,
      modernTls: false,
      prometheus: false,
      supportsHttpRequestReturn: false,
      supportsIdleCloseOnResponse: false,
      supportsHttpCheckSend: false,
      supportsBackendOptions: false,
      canDeleteHeadersByRegex: false,
      supportsWaitForBody: false,
      poolsConnectionsBySni: false,
      supportsNormalizeUri: false,
      supportsIpv6Mask: false,
      supportsDefaultBindCurves: false,
      canTestOpensslVersion: false,
    },
  },
  "ubuntu-18.04": {
    keepalived: {
      ...KEEPALIVED_2_2_FEATURES,
      version: "1.3.9",
      advertisesLinkLocalAddress: true,
      preemptsImmediately: false,
      supportsConfigTest: false,
      logsReloadResult: false,
      supportsSyncGroupTrackScript: false,
      hasDebianUnit: false,
      supportsUnicastTtl: false,
      supportsTrackFile: false,
    },
    haproxy: {
      ...HAPROXY_2_6_FEATURES,
      version: "1.8.8",
      supportsStrictConfigCheck: false,
      hasMasterSocket: false,
      chroot: false,
      fdHardLimit: false,
      prometheus: false,
      supportsHttpRequestReturn: false,
      supportsIdleCloseOnResponse: false,
      supportsHttpCheckSend: false,
      supportsBackendOptions: false,
      canDeleteHeadersByRegex: false,
      supportsWaitForBody: false,
      poolsConnectionsBySni: false,
      supportsNormalizeUri: false,
      supportsIpv6Mask: false,
      supportsDefaultBindCurves: false,
      canTestOpensslVersion: false,
    },
  },
  "ubuntu-20.04": {
    keepalived: {
      ...KEEPALIVED_2_2_FEATURES,
      version: "2.0.19",
      logsReloadResult: false,
      advertisesLinkLocalAddress: true,
      hasDebianUnit: false,
      supportsUnicastTtl: false,
      supportsTrackFile: false,
    },
    haproxy: {
      ...HAPROXY_2_6_FEATURES,
      version: "2.0.13",
      supportsStrictConfigCheck: false,
      chroot: false,
      fdHardLimit: false,
      supportsHttpRequestReturn: false,
      supportsIdleCloseOnResponse: false,
      supportsHttpCheckSend: false,
      supportsBackendOptions: false,
      canDeleteHeadersByRegex: false,
      supportsWaitForBody: false,
      poolsConnectionsBySni: false,
      supportsNormalizeUri: false,
      supportsDefaultBindCurves: false,
      canTestOpensslVersion: false,
    },
  },
  "ubuntu-22.04": {
    keepalived: { ...KEEPALIVED_2_2_FEATURES, version: "2.2.4" },
    haproxy: {
      ...HAPROXY_2_6_FEATURES,
      version: "2.4.14",
      chroot: false,
      canTestOpensslVersion: false,
      fdHardLimit: false,
    },
  },
  "ubuntu-24.04": {
    keepalived: { ...KEEPALIVED_2_2_FEATURES, version: "2.2.8" },
    haproxy: { ...HAPROXY_2_6_FEATURES, version: "2.8.5" },
  },
  "debian-11": {
    keepalived: { ...KEEPALIVED_2_2_FEATURES, version: "2.1.5", logsReloadResult: false },
    haproxy: {
      ...HAPROXY_2_6_FEATURES,
      version: "2.2.9",
      canTestOpensslVersion: false,
      chroot: false,
      fdHardLimit: false,
      supportsIdleCloseOnResponse: false,
      canDeleteHeadersByRegex: false,
      supportsWaitForBody: false,
      poolsConnectionsBySni: false,
      supportsNormalizeUri: false,
    },
  },
  "debian-12": {
    keepalived: { ...KEEPALIVED_2_2_FEATURES, version: "2.2.7" },
    haproxy: { ...HAPROXY_2_6_FEATURES, version: "2.6.12" },
  },
  "debian-13": {
    keepalived: { ...KEEPALIVED_2_2_FEATURES, version: "2.3.3" },
    haproxy: { ...HAPROXY_2_6_FEATURES, version: "3.0.11" },
  },
};
