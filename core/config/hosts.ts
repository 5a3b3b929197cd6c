/** How SSH reaches a machine; its host key is known beforehand. */
export interface Login {
  host: string;
  port: number;
  user: string;
  /** One line, type and key. */
  hostKey: string;
}

/** What somebody else built, and this program takes over. */
export interface ExistingHost {
  datacenter: string;
  hostname: string;
  release: Release;
  internal: string;
  login: Login;
  jump?: Login;
}

export interface ExistingBalancer extends ExistingHost {
  external: { ipv4: string; ipv6?: string };
}

/** Operating systems, by the ID and VERSION_ID of their os-release(5). */
export const RELEASES = [
  "ubuntu-16.04",
  "ubuntu-18.04",
  "ubuntu-20.04",
  "ubuntu-22.04",
  "ubuntu-24.04",
  "debian-11",
  "debian-12",
  "debian-13",
] as const;

export type Release = (typeof RELEASES)[number];
