import type { StackKeyEffect } from "../../base/effect";
import { docs, booleanSchema } from "../../base/fields";

/**
 * The `backup` setting of a data store that has a `backup-NAME.sh` script; see backup-store.sh. It is off by default,
 * because it lets the store's servers read the database backups.
 */
export const STORE_BACKUP_SCHEMA_FIELDS = {
  backup: booleanSchema()
    .default(false)
    .register(docs, { description: "Whether the store is [backed up](backups.md#stores)", limits: "needs `backup`" }),
};

export const STORE_BACKUP_CHANGE_EFFECTS: Record<keyof typeof STORE_BACKUP_SCHEMA_FIELDS, StackKeyEffect> = {
  backup: {
    effect: "reload",
    details:
      "The data store's first server tests the backup destination, and `pulumi up` fails if that server cannot back up. Turning backups off does not delete existing backups",
  },
};
