/** One file as it shall stand on a machine. */
export interface ConfigFile {
  path: string;
  /** Octal, as chmod takes it; 0644 unless it holds a secret, or is a script. */
  mode: "0644" | "0640" | "0600" | "0755";
  /** root unless given; its owner is root. */
  group?: string;
  text: string;
}

/** Where a machine has the scripts of core/scripts/ and core/tiers/. */
export const SCRIPTS = "/opt/ha-cluster";

/** Lines "PACKAGE VERSION"; see core/scripts/push/packages.sh. */
export const VERSIONS_FILE = "/etc/ha-cluster/packages";

/** One that anybody may read. */
export function file(path: string, text: string): ConfigFile {
  return { path, mode: "0644", text };
}

/** One that is root's alone. */
export function secretFile(path: string, text: string): ConfigFile {
  return { path, mode: "0600", text };
}
