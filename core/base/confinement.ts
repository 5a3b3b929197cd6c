import { type ConfigFile, file } from "./file";

/* Sandboxing that limits what a compromised service can do. See systemd.exec(5); requires systemd 247 (Debian 11). */

const ALL = {
  LockPersonality: "true",
  NoNewPrivileges: "true",
  RestrictAddressFamilies: "AF_INET AF_INET6 AF_NETLINK AF_UNIX",
  RestrictNamespaces: "true",
  RestrictRealtime: "true",
  RestrictSUIDSGID: "true",
  SystemCallArchitectures: "native",
  // By default, a filtered system call kills the whole process.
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

/** Renders the sandboxing lines of `[Service]`. @param overrides values for this service; `undefined` omits a directive */
export function confined(overrides: Otherwise = {}): string {
  return Object.entries<string | undefined>({ ...ALL, ...overrides })
    .filter(([, value]) => value !== undefined)
    .map(([directive, value]) => `${directive}=${value!}\n`)
    .join("");
}

/** A sandboxing drop-in for a unit that Debian ships. It applies from the daemon's next start; a push does not restart the daemon for it. */
export function confinedDaemon(daemon: string, overrides: Otherwise): ConfigFile {
  return file(`/etc/systemd/system/${daemon}.service.d/confined.conf`, `[Service]\n${confined(overrides)}`);
}

export const HAPROXY_OTHERWISE: Otherwise = { SystemCallFilter: "@system-service chroot" };

export const KEEPALIVED_OTHERWISE: Otherwise = {
  // Gratuitous ARP.
  RestrictAddressFamilies: `${ALL.RestrictAddressFamilies} AF_PACKET`,
  // keepalived changes sysctl settings of its interfaces.
  ProtectKernelTunables: undefined,
};
