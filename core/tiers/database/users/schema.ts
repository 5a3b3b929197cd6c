import { docs, listOf, mapOf, secret, section, text } from "../../../base/fields.ts";

const PRIVILEGE_EFFECT =
  "reload: Updating the first database node applies the new privileges to all nodes. Open sessions may keep their old privileges";

const databaseListSchema = () => listOf(text("the name of a database", "blog"), "databases").default([]);

const USER_EXAMPLE = "{ password: { secure: … }, reads: [app] }";

/** The keys of `database` that define additional databases and users. */
export const DATABASE_ACCESS_SCHEMA_FIELDS = {
  databases: databaseListSchema().register(docs, {
    description: "A list of [additional databases](databases-and-users.md). The database `app` always exists",
    limits: "each name has at most 32 lowercase letters, digits and underscores",
    effect:
      "reload: A database that is removed from `database.databases` keeps its data and stays in physical backups, but gets no new dumps",
  }),
  users: mapOf(
    section(
      "a map that describes a user",
      USER_EXAMPLE,
      {
        password: secret("the user's password, as a secret,").register(docs, {
          description: "The password of an additional database user; **secret**",
          limits: "16 to 128 characters, without quotes or spaces; user names follow the rules for database names",
          effect:
            "reload: The old password stops working immediately; see [how to rotate without failed requests](databases-and-users.md#change-a-users-password). A removed user is locked, and its sessions are closed",
        }),
        reads: databaseListSchema().register(docs, {
          description: "A list of the databases that the user may read",
          limits: "`app`, a group's `database`, or names from `database.databases`",
          effect: PRIVILEGE_EFFECT,
        }),
        writes: databaseListSchema().register(docs, {
          description: "A list of the databases in which the user has all privileges",
          limits: "the same as for `reads`; the two lists cannot both be empty",
          effect: PRIVILEGE_EFFECT,
        }),
      },
      { hidden: true },
    ),
    "a map of users by name",
    `{ reports: ${USER_EXAMPLE} }`,
    { hidden: true },
  ).optional(),
};
