import type { KeyEffect } from "../../base/effect";
import { yesNo } from "../../base/fields";

/** Of a store that has `backup-NAME.sh`; see node/backup-store.sh. Not by default: its servers can then read the databases' backups. */
export const BACKUP_KEYS = { backup: yesNo().default(false) };

export const BACKUP_KEY_EFFECTS: Record<keyof typeof BACKUP_KEYS, KeyEffect> = {
  backup: {
    effect: "reload",
    words: "refused by the first server from which no backup could go there; without it, those that were taken stay",
  },
};
