/**
 * The port of the backup proxy, an SSH server on each database server. Stores and the shared storage back up through
 * it, so they hold no credentials for the repository; see server/backup-proxy.sh.
 */
export const BACKUP_PROXY_PORT = 922;

/** The backup commands treat the shared storage as a data store with this name. */
export const STORAGE_BACKUP_NAME = "storage";
