/** A file as it should exist on a server. */
export interface ConfigFile {
  path: string;
  /** The file's permissions in octal: 0644 unless the file holds a secret or is a script. */
  mode: "0644" | "0640" | "0440" | "0600" | "0700" | "0755";
  /** The Unix group of the file (default: root). The owner is always root. */
  group?: string;
  text: string;
}

/** The directory in which the scripts are installed on a server. */
export const SERVER_SCRIPTS_DIR = "/opt/ha-cluster";

/**
 * The path of a server's pinned package versions, one "PACKAGE VERSION" per line; see core/push/server/packages.sh.
 */
export const PINNED_PACKAGES_PATH = "/etc/ha-cluster/packages";

export const SYSCTL_FILE = "/etc/sysctl.d/50-ha-cluster.conf";

/** Describes a server file that every user can read (mode 0644). */
export function file(path: string, text: string): ConfigFile {
  return { path, mode: "0644", text };
}

/** Describes a server file that only root can read (mode 0600). */
export function secretFile(path: string, text: string): ConfigFile {
  return { path, mode: "0600", text };
}
