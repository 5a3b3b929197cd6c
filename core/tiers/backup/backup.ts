import type { z } from "zod";
import type { backupSchema } from "./schema.ts";

type BackupKeys = Omit<NonNullable<z.output<typeof backupSchema>>, "password" | "privateKey">;

/** The backup destination and schedule; see docs/backups.md. */
export interface Backup extends Omit<BackupKeys, keyof BackupHost | "s3" | "testEveryDays"> {
  /** The backup host's SSH settings. Without `ssh` and `s3`, `path` is on a mounted, shared file system. */
  ssh?: BackupHost;
  s3?: BackupBucket;
  /** The days between scheduled test restores. Absent if they are turned off. */
  testEveryDays?: number;
  keepDays: number;
  method: "dump" | "physical";
}

interface BackupBucket {
  /** The endpoint, followed by the bucket's name. */
  url: string;
  region?: string;
  caCertificate?: string;
}

interface BackupHost {
  /** The backup host's name or IPv4 address. Servers reach it over SSH through the active load balancer. */
  host: string;
  port: number;
  user: string;
  /** The backup host's public SSH key: key type and base64 data, without a comment. */
  hostKey: string;
}

/**
 * The backup credentials. They are not derived from the stack's `rootSecret`, because backups must outlive that secret
 * and the cluster.
 */
export interface BackupSecrets {
  /** The password of the restic repository. */
  password: string;
  /** The SSH key for the backup host. Empty if there is no host. */
  privateKey: string;
  s3?: { accessKeyId: string; secretAccessKey: string };
}
