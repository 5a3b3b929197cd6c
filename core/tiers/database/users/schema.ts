import { z } from "zod";
import type { KeyEffect } from "../../../base/effect";
import { fields, secret, text } from "../../../base/fields";

const databases = () =>
  z
    .array(text("the name of a database", "blog"))
    .register(fields, { what: "a list of databases", example: "[blog]" })
    .default([]);

const USER = "{ password: { secure: … }, reads: [app] }";

/** Keys of `database`. */
export const ACCESS_KEYS = {
  databases: databases(),
  users: z
    .record(
      z.string(),
      z
        .strictObject({
          password: secret("the user's password, as a secret,", "{ secure: … }"),
          reads: databases(),
          writes: databases(),
        })
        .register(fields, { what: "a map that describes a user", example: USER, hidden: true }),
    )
    .register(fields, { what: "a map of users by name", example: `{ reports: ${USER} }`, hidden: true })
    .optional(),
};

const AT_LOGIN: KeyEffect = {
  effect: "reload",
  words: "for all nodes with the first one's push; sessions that are open may keep what they had",
};

/** What changing a key does to a cluster that runs. */
export const ACCESS_EFFECTS: Record<string, KeyEffect> = {
  "database.databases": {
    effect: "reload",
    words: "one that leaves the list keeps its data, and is backed up no more",
  },
  "database.users.<name>.password": {
    effect: "reload",
    words:
      "the one before is refused at once: [without a failed request](databases-and-users.md#change-a-users-password). A user that leaves is locked, and its sessions end",
  },
  "database.users.<name>.reads": AT_LOGIN,
  "database.users.<name>.writes": AT_LOGIN,
};
