import { z } from "zod";
import type { KeyEffect } from "../../base/effect";
import { fields, port, secret, text, wholeNumber, yesNo } from "../../base/fields";

export const KEEP_DAYS = 30;

export const backup = z
  .strictObject({
    host: text("the name or IPv4 address of the host that keeps backups", "backup.example.com").optional(),
    port: port(22).default(22),
    user: text("the name of a user there", "acme").optional(),
    hostKey: text("that host's public key", "ssh-ed25519 AAAA…").optional(),
    privateKey: secret("the private key that logs in there, as a secret,", "{ secure: … }").optional(),
    path: text("the folder of the repository there", "/srv/backups/acme"),
    password: secret("the password that encrypts backups, as a secret,", "{ secure: … }"),
    appendOnly: yesNo().default(false),
    hour: wholeNumber("an hour of the day, UTC", 0, 23, 3).default(3),
    everyHours: wholeNumber("a number of hours", 1, 24, 24).default(24),
    keepDays: wholeNumber("a number of days", 1, 3650, KEEP_DAYS).optional(),
    logDays: wholeNumber("a number of days", 0, 14, 7).default(0),
  })
  .register(fields, {
    what: "a map that says where backups go",
    example: "{ host: backup.example.com, user: acme, path: /srv/backups/acme, … }",
    hidden: true,
  })
  .optional();

const TRIED: KeyEffect = {
  effect: "reload",
  words: "refused by the first database from which no backup could go there",
};

/** What changing a key does to a cluster that runs. */
export const BACKUP_EFFECTS: Record<string, KeyEffect> = {
  "backup.host": { effect: "reload", words: `${TRIED.words}. Backups stay where they are` },
  "backup.port": TRIED,
  "backup.user": TRIED,
  "backup.hostKey": TRIED,
  "backup.privateKey": TRIED,
  "backup.path": {
    effect: "reload",
    words: "another repository is made where there is none; backups stay where they are",
  },
  "backup.password": {
    effect: "reload",
    words: "the repository learns it, and [opens by the one before as well](backups.md#rotate-the-backup-credentials)",
  },
  "backup.appendOnly": TRIED,
  "backup.hour": { effect: "reload", words: "" },
  "backup.everyHours": { effect: "reload", words: "" },
  "backup.keepDays": { effect: "reload", words: "with fewer days, the next backup removes the older ones for good" },
  "backup.logDays": {
    effect: "restart",
    words:
      "from 0 or to 0, Galera's nodes one after the other; PostgreSQL never. With fewer days, the next backup removes older logs for good",
  },
};
