import { z } from "zod";
import type { KeyEffect } from "../../base/effect";
import { fields, port, secret, text, wholeNumber, yesNo } from "../../base/fields";

export const DEFAULT_KEEP_DAYS = 30;

export const backupSchema = z
  .strictObject({
    host: text("the name or IPv4 address of the backup host", "backup.example.com").optional(),
    port: port(22).default(22),
    user: text("the name of a user on the backup host", "acme").optional(),
    hostKey: text("the backup host's public key", "ssh-ed25519 AAAA…").optional(),
    privateKey: secret("the private key for the backup host, as a secret,", "{ secure: … }").optional(),
    path: text("the path of the backup repository", "/srv/backups/acme"),
    password: secret("the password that encrypts backups, as a secret,", "{ secure: … }"),
    appendOnly: yesNo().default(false),
    hour: wholeNumber("an hour of the day, UTC", 0, 23, 3).default(3),
    everyHours: wholeNumber("a number of hours", 1, 24, 24).default(24),
    keepDays: wholeNumber("a number of days", 1, 3650, DEFAULT_KEEP_DAYS).optional(),
    logDays: wholeNumber("a number of days", 0, 14, 7).default(0),
  })
  .register(fields, {
    what: "a map that describes the backup destination",
    example: "{ host: backup.example.com, user: acme, path: /srv/backups/acme, … }",
    hidden: true,
  })
  .optional();

const DESTINATION_EFFECT: KeyEffect = {
  effect: "reload",
  details: "The first database server tests the new setting, and the push fails if it cannot back up",
};

/** What changing each backup key does to a running cluster. */
export const BACKUP_EFFECTS: Record<string, KeyEffect> = {
  "backup.host": { effect: "reload", details: `${DESTINATION_EFFECT.details}. Existing backups are not moved` },
  "backup.port": DESTINATION_EFFECT,
  "backup.user": DESTINATION_EFFECT,
  "backup.hostKey": DESTINATION_EFFECT,
  "backup.privateKey": DESTINATION_EFFECT,
  "backup.path": {
    effect: "reload",
    details: "Creates a repository if the new path has none. Existing backups are not moved",
  },
  "backup.password": {
    effect: "reload",
    details:
      "The new password is added to the repository, and [the previous one keeps working](backups.md#rotate-the-backup-credentials)",
  },
  "backup.appendOnly": DESTINATION_EFFECT,
  "backup.hour": { effect: "reload", details: "" },
  "backup.everyHours": { effect: "reload", details: "" },
  "backup.keepDays": {
    effect: "reload",
    details: "With fewer days, the next backup permanently deletes the older backups",
  },
  "backup.logDays": {
    effect: "restart",
    details:
      "A change from or to 0 restarts Galera nodes one at a time; PostgreSQL does not restart. With fewer days, the next backup permanently deletes the older logs",
  },
};
