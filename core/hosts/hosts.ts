/** The SSH connection settings of a host, including its pinned host key. */
export interface SshLogin {
  host: string;
  port: number;
  user: string;
  /** The public host key on one line: key type and base64 data. */
  hostKey: string;
}

/** An existing host: ha-cluster manages its configuration but did not create it. */
export interface ExistingHost {
  datacenter: string;
  hostname: string;
  release: OsRelease;
  internal: string;
  login: SshLogin;
  jump?: SshLogin;
}

export interface ExistingBalancer extends ExistingHost {
  external: { ipv4: string; ipv6?: string };
}

/** The supported OS releases, as ID-VERSION_ID from os-release(5). */
export const OS_RELEASES = [
  "ubuntu-16.04",
  "ubuntu-18.04",
  "ubuntu-20.04",
  "ubuntu-22.04",
  "ubuntu-24.04",
  "debian-11",
  "debian-12",
  "debian-13",
] as const;

export type OsRelease = (typeof OS_RELEASES)[number];
