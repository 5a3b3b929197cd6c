/** The backup destination and schedule; see docs/backups.md. */
export interface Backup {
  /** Absent where {@link path} is on a file system that all servers have mounted. */
  ssh?: BackupHost;
  /** The path of the restic repository. */
  path: string;
  /** Whether the backup host runs rclone in append-only mode instead of SFTP. */
  appendOnly: boolean;
  /** An hour of the day, in UTC, at which a backup is due. */
  hour: number;
  /** The interval between backups. It must divide 24. */
  everyHours: number;
  /** Backups that are this many days older than the newest one are removed. */
  keepDays: number;
  /** For how many days point-in-time recovery is possible. 0 disables log archiving. */
  logDays: number;
}

interface BackupHost {
  /** A name or an IPv4 address, reached over SSH through the active load balancer. */
  host: string;
  port: number;
  user: string;
  /** Its public key: type and key, without a comment. */
  hostKey: string;
}

/** These are not derived from the root secret, because backups must outlive that secret and the cluster. */
export interface BackupSecrets {
  /** The repository password. */
  password: string;
  /** The SSH key for the backup host. Empty if there is no host. */
  privateKey: string;
}
