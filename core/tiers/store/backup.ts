import type { KeyEffect } from "../../base/effect";
import { docs, yesNo } from "../../base/fields";

/** The keys of a store that has `backup-NAME.sh`; see backup-store.sh. Off by default, because it lets the store's servers read the database backups. */
export const BACKUP_KEYS = {
  backup: yesNo()
    .default(false)
    .register(docs, { description: "Whether the store is [backed up](backups.md#stores)", limits: "needs `backup`" }),
};

export const BACKUP_KEY_EFFECTS: Record<keyof typeof BACKUP_KEYS, KeyEffect> = {
  backup: {
    effect: "reload",
    details:
      "The first server tests the backup destination, and the push fails if it cannot back up. Turning it off keeps existing backups",
  },
};
