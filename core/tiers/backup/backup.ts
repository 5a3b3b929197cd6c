/** Where backups go, and when; see docs/backups.md. */
export interface Backup {
  /** Absent where {@link path} is on a file system that all servers have mounted. */
  ssh?: BackupHost;
  /** Of the restic repository there. */
  path: string;
  /** Whether that host runs rclone, which deletes nothing, in the place of SFTP. */
  appendOnly: boolean;
  /** Of the day, UTC: one of the times at which a backup is due. */
  hour: number;
  /** From one to the next; it divides 24. */
  everyHours: number;
  /** Backups that are so much older than the newest are removed. */
  keepDays: number;
  /** For how many days any moment can be restored; 0: no log is kept. */
  logDays: number;
}

interface BackupHost {
  /** A name or an IPv4 address, reached by SSH by way of the active load balancer. */
  host: string;
  port: number;
  user: string;
  /** Its public key: type and key, without a comment. */
  hostKey: string;
}

/** Not derived from the root secret: backups outlive that, and the cluster. */
export interface BackupSecrets {
  /** Of the repository. */
  password: string;
  /** Logs in to its host; empty where there is none. */
  privateKey: string;
}
