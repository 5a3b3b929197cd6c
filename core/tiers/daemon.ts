/** A unit of systemd that must run on a machine for it to serve. */
export interface Daemon {
  unit: string;
  /** `boot`: does its work and ends; enabled is all there is to see. */
  runs: "always" | "boot";
  /** What it read when it started, or was last reloaded. */
  reads: RegExp;
  /** When it did: at the start of its main process, of haproxy's newest worker, or at the unit's last start or reload. */
  since: "main" | "worker" | "unit";
  /** It is ours only where this file is, which on hosts that somebody else built it is not. */
  with?: string;
}

/** Of a daemon that has no files of its own. */
export const NOTHING = /^$/;
