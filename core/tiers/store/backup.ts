import { docs, booleanSchema } from "../../base/fields.ts";

/** The `backup` setting of a data store that has a `backup-NAME.sh` script; see backup-store.sh. */
export const STORE_BACKUP_SCHEMA_FIELDS = {
  backup: booleanSchema().optional().register(docs, {
    description: "Whether the store is [backed up](stores.md#backups)",
    default: "`true` with `backup`, unless the store is a cache",
    limits: "needs `backup`",
    effect: "reload",
  }),
};

/** Whether a cluster with backups includes this store in them. */
export function isStoreBackedUp(store: { settingSchemas: object }, settings: Record<string, unknown>): boolean {
  return "backup" in store.settingSchemas && (settings["backup"] ?? settings["cache"] !== true) === true;
}
