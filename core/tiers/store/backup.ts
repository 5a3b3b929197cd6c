import type { KeyEffect } from "../../base/effect";
import { docs, yesNo } from "../../base/fields";

/**
 * The `backup` setting of a data store that has a `backup-NAME.sh` script; see backup-store.sh. It is off by default,
 * because it lets the store's servers read the database backups.
 */
export const BACKUP_KEYS = {
  backup: yesNo()
    .default(false)
    .register(docs, { description: "Whether the store is [backed up](backups.md#stores)", limits: "needs `backup`" }),
};

export const BACKUP_KEY_EFFECTS: Record<keyof typeof BACKUP_KEYS, KeyEffect> = {
  backup: {
    effect: "reload",
    details:
      "The data store's first server tests the backup destination, and `pulumi up` fails if that server cannot back up. Turning backups off does not delete existing backups",
  },
};
