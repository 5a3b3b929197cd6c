import { type ConfigFile, file } from "./file.ts";

/* Sandboxing that limits what a compromised service can do. See systemd.exec(5); requires systemd 247 (Debian 11). */

const SANDBOX_DEFAULTS = {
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

/** A line of `[Service]` that moves temporary files to the disk, because Debian 13 keeps /tmp in memory. */
export const TMPDIR_ON_DISK = "Environment=TMPDIR=/var/tmp\n";

export type SandboxOverrides = { [directive in keyof typeof SANDBOX_DEFAULTS]?: string | undefined };

/** Renders the sandboxing lines of `[Service]`. @param overrides values for this service; `undefined` omits a directive */
export function renderSystemdSandbox(overrides: SandboxOverrides = {}): string {
  return Object.entries<string | undefined>({ ...SANDBOX_DEFAULTS, ...overrides })
    .filter(([, value]) => value !== undefined)
    .map(([directive, value]) => `${directive}=${value!}\n`)
    .join("");
}

/**
 * Renders a systemd drop-in that sandboxes a service packaged by Debian. The sandbox applies from the daemon's next
 * start; installing the drop-in does not restart the daemon.
 */
export function renderSandboxDropIn(daemon: string, overrides: SandboxOverrides): ConfigFile {
  return file(`/etc/systemd/system/${daemon}.service.d/confined.conf`, `[Service]\n${renderSystemdSandbox(overrides)}`);
}

export const HAPROXY_SANDBOX_OVERRIDES: SandboxOverrides = { SystemCallFilter: "@system-service chroot" };

export const KEEPALIVED_SANDBOX_OVERRIDES: SandboxOverrides = {
  // keepalived needs AF_PACKET sockets to send gratuitous ARP.
  RestrictAddressFamilies: `${SANDBOX_DEFAULTS.RestrictAddressFamilies} AF_PACKET`,
  // keepalived changes sysctl settings of its interfaces.
  ProtectKernelTunables: undefined,
};
