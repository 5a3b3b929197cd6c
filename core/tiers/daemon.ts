/** A systemd unit that a server needs in order to serve. */
export interface Daemon {
  unit: string;
  /** `boot`: the unit runs once per boot and exits, so it can only be checked for being enabled. */
  runs: "always" | "boot";
  /** Matches the paths of the files that it reads on start or reload. */
  configPaths: RegExp;
  /** When it last read them: at the start of its main process, of HAProxy's newest worker, or at the unit's last start or reload. */
  since: "main" | "worker" | "unit";
  /** The unit is managed only on servers that have this file. Existing hosts may not have it. */
  requiresFile?: string;
}

/** The `reads` pattern of a daemon without configuration files. */
export const READS_NO_FILES = /^$/;
