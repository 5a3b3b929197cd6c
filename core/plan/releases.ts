import type { Release } from "../config/hosts";

/** What a release's keepalived understands; keepalived.conf(5) of that release, tried with its daemon. */
export interface KeepalivedRelease {
  version: string;
  /** `keepalived -t` reads a file without running it (from 2.0.19). */
  configTest: boolean;
  /** Its journal says "Reload complete" (from 2.2); before, nobody can tell how a reload ended, and it is restarted instead. */
  reloadReport: boolean;
  /** `script_user` and `enable_script_security`; without them later releases complain (`-t` fails), and earlier ones don't know them. */
  scriptSecurity: boolean;
  /** `vrrp_garp_master_refresh`. */
  garpRefresh: boolean;
  /**
   * `track_script` in a sync group. Before 2.0 it is ignored there, in silence by 1.2: each instance tracks instead, with
   * `global_tracking` in the group, without which weights count for nothing in a group.
   */
  groupTracking: boolean;
  /** An instance needs `native_ipv6` before its unicast peers may be IPv6 addresses. */
  nativeIpv6: boolean;
  /**
   * IPv6 adverts carry a link-local address and no VIP, so that VIPs come and go beside them. 2.0 insists on it; earlier ones may flap while
   * adverts differ, whereas from 2.1 on a sync group holds as long as one instance is heard. It needs no place in a hypervisor's ACL:
   * keepalived sets a /128 as deprecated, and nothing is sent from it.
   */
  linkLocalFirst: boolean;
  /** A backup sets the VIPs when it tells the master to give them up (from 2.0); before, it does one to three adverts later. */
  takesOverAtOnce: boolean;
  /** Answers at the VIPs of an instance of version 3 that doesn't say `accept` (from 1.3); before, it has iptables drop what comes there. */
  acceptsByDefault: boolean;
  /** The package's unit is Debian's own. Upstream's says `KillMode=process`: the VIPs stay with the children of one that was killed. */
  ownUnit: boolean;
  /** `unicast_ttl`, and `min_ttl` of a unicast peer (from 2.1); before, IPv6 adverts leave by unicast with the host's own hop limit. */
  unicastTtl: boolean;
}

/** What a release's haproxy understands; configuration manual of that version. */
export interface HaproxyRelease {
  version: string;
  /** `haproxy -c -dW` takes warnings for errors. */
  strictCheck: boolean;
  /** The package's unit runs a master that answers on /run/haproxy-master.sock. */
  masterSocket: boolean;
  /** The package's unit has /dev/log in /var/lib/haproxy as well: haproxy can lock itself in there, and its log still arrives. */
  chroot: boolean;
  /** `expose-fd listeners` on the statistics socket: a reload loses no connection. */
  exposeListeners: boolean;
  hardStopAfter: boolean;
  /** `fd-hard-limit`; without it maxconn has to be a number. */
  fdHardLimit: boolean;
  /** `ssl-min-ver` and `alpn h2`. */
  modernTls: boolean;
  /** `ssl-default-bind-curves` (from 2.2). */
  defaultCurves: boolean;
  /** The Prometheus exporter; without it the metrics port has haproxy's own statistics. */
  prometheus: boolean;
  /** `http-request return`. */
  httpReturn: boolean;
  /** `option idle-close-on-response` (from 2.4). */
  idleClose: boolean;
  /** `http-check send` (from 2.2). Until 2.6 headers may also follow the version that `option httpchk` says. */
  checkSend: boolean;
  /** `ipmask` has a mask for IPv6 too (from 1.9). */
  masksIpv6: boolean;
  /** `http-request del-header … -m reg` (from 2.4); before, it deletes headers by their whole names alone. */
  deleteByExpression: boolean;
  /** `http-request wait-for-body` (from 2.4). */
  waitsForBody: boolean;
}

export interface ReleaseRow {
  keepalived: KeepalivedRelease;
  haproxy: HaproxyRelease;
}

const KEEPALIVED_2_2: Omit<KeepalivedRelease, "version"> = {
  configTest: true,
  reloadReport: true,
  scriptSecurity: true,
  garpRefresh: true,
  groupTracking: true,
  nativeIpv6: false,
  linkLocalFirst: false,
  takesOverAtOnce: true,
  acceptsByDefault: true,
  ownUnit: true,
  unicastTtl: true,
};

const HAPROXY_2_6: Omit<HaproxyRelease, "version"> = {
  strictCheck: true,
  masterSocket: true,
  chroot: true,
  exposeListeners: true,
  hardStopAfter: true,
  fdHardLimit: true,
  modernTls: true,
  defaultCurves: true,
  prometheus: true,
  httpReturn: true,
  idleClose: true,
  checkSend: true,
  deleteByExpression: true,
  waitsForBody: true,
  masksIpv6: true,
};

/** What each release has in its archive, and how that differs from the newest. */
export const ROWS: Record<Release, ReleaseRow> = {
  "ubuntu-16.04": {
    keepalived: {
      version: "1.2.19",
      configTest: false,
      reloadReport: false,
      scriptSecurity: false,
      garpRefresh: false,
      groupTracking: false,
      nativeIpv6: true,
      linkLocalFirst: true,
      takesOverAtOnce: false,
      acceptsByDefault: false,
      ownUnit: false,
      unicastTtl: false,
    },
    haproxy: {
      version: "1.6.3",
      strictCheck: false,
      masterSocket: false,
      chroot: false,
      exposeListeners: false,
      hardStopAfter: false,
      fdHardLimit: false,
      modernTls: false,
      prometheus: false,
      httpReturn: false,
      idleClose: false,
      checkSend: false,
      deleteByExpression: false,
      waitsForBody: false,
      masksIpv6: false,
      defaultCurves: false,
    },
  },
  "ubuntu-18.04": {
    keepalived: {
      ...KEEPALIVED_2_2,
      version: "1.3.9",
      linkLocalFirst: true,
      takesOverAtOnce: false,
      configTest: false,
      reloadReport: false,
      groupTracking: false,
      ownUnit: false,
      unicastTtl: false,
    },
    haproxy: {
      ...HAPROXY_2_6,
      version: "1.8.8",
      strictCheck: false,
      masterSocket: false,
      chroot: false,
      fdHardLimit: false,
      prometheus: false,
      httpReturn: false,
      idleClose: false,
      checkSend: false,
      deleteByExpression: false,
      waitsForBody: false,
      masksIpv6: false,
      defaultCurves: false,
    },
  },
  "ubuntu-20.04": {
    keepalived: {
      ...KEEPALIVED_2_2,
      version: "2.0.19",
      reloadReport: false,
      linkLocalFirst: true,
      ownUnit: false,
      unicastTtl: false,
    },
    haproxy: {
      ...HAPROXY_2_6,
      version: "2.0.13",
      strictCheck: false,
      chroot: false,
      fdHardLimit: false,
      httpReturn: false,
      idleClose: false,
      checkSend: false,
      deleteByExpression: false,
      waitsForBody: false,
      defaultCurves: false,
    },
  },
  "ubuntu-22.04": {
    keepalived: { ...KEEPALIVED_2_2, version: "2.2.4" },
    haproxy: { ...HAPROXY_2_6, version: "2.4.14", chroot: false, fdHardLimit: false },
  },
  "ubuntu-24.04": {
    keepalived: { ...KEEPALIVED_2_2, version: "2.2.8" },
    haproxy: { ...HAPROXY_2_6, version: "2.8.5" },
  },
  "debian-11": {
    keepalived: { ...KEEPALIVED_2_2, version: "2.1.5", reloadReport: false },
    haproxy: {
      ...HAPROXY_2_6,
      version: "2.2.9",
      chroot: false,
      fdHardLimit: false,
      idleClose: false,
      deleteByExpression: false,
      waitsForBody: false,
    },
  },
  "debian-12": {
    keepalived: { ...KEEPALIVED_2_2, version: "2.2.7" },
    haproxy: { ...HAPROXY_2_6, version: "2.6.12" },
  },
  "debian-13": {
    keepalived: { ...KEEPALIVED_2_2, version: "2.3.3" },
    haproxy: { ...HAPROXY_2_6, version: "3.0.11" },
  },
};
