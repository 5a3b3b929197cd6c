import { type ConfigFile, file } from "./file";

/* What a service may do, so that whoever breaks into it gets no further: systemd.exec(5), as of Debian 11's systemd 247. */

const ALL = {
  LockPersonality: "true",
  NoNewPrivileges: "true",
  RestrictAddressFamilies: "AF_INET AF_INET6 AF_NETLINK AF_UNIX",
  RestrictNamespaces: "true",
  RestrictRealtime: "true",
  RestrictSUIDSGID: "true",
  SystemCallArchitectures: "native",
  // By default such a call kills the whole process.
  SystemCallErrorNumber: "EPERM",
  SystemCallFilter: "@system-service",
  PrivateDevices: "true",
  PrivateTmp: "true",
  ProtectClock: "true",
  ProtectControlGroups: "true",
  ProtectHostname: "true",
  ProtectKernelLogs: "true",
  ProtectKernelModules: "true",
  ProtectKernelTunables: "true",
  ProtectSystem: "full",
};

type Otherwise = { [directive in keyof typeof ALL]?: string | undefined };

/** Lines of `[Service]`. @param but what this service needs otherwise; `undefined`: not at all */
export function confined(but: Otherwise = {}): string {
  return Object.entries<string | undefined>({ ...ALL, ...but })
    .filter(([, value]) => value !== undefined)
    .map(([directive, value]) => `${directive}=${value!}\n`)
    .join("");
}

/** For daemons whose units are Debian's. It counts from their next start, which no push brings about for this alone. */
export function confinedDaemon(daemon: string, but: Otherwise): ConfigFile {
  return file(`/etc/systemd/system/${daemon}.service.d/confined.conf`, `[Service]\n${confined(but)}`);
}

export const HAPROXY_OTHERWISE: Otherwise = { SystemCallFilter: "@system-service chroot" };

export const KEEPALIVED_OTHERWISE: Otherwise = {
  // Gratuitous ARP.
  RestrictAddressFamilies: `${ALL.RestrictAddressFamilies} AF_PACKET`,
  // It changes settings of the interfaces that it works with.
  ProtectKernelTunables: undefined,
};
