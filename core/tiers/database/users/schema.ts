import { docs, listOf, mapOf, secret, section, text } from "../../../base/fields.ts";

const databaseListSchema = () => listOf(text("the name of a database", "blog"), "databases").default([]);

const USER_EXAMPLE = "{ password: { secure: … }, reads: [app] }";

/** The keys of `database` that define additional databases and users. */
export const DATABASE_ACCESS_SCHEMA_FIELDS = {
  databases: databaseListSchema().register(docs, {
    description: "A list of [additional databases](database-settings.md#add-users). The database `app` always exists",
    limits: "each name has at most 32 lowercase letters, digits and underscores",
    effect: "reload",
  }),
  users: mapOf(
    section(
      "a map that describes a user",
      USER_EXAMPLE,
      {
        password: secret("the user's password, as a secret,").register(docs, {
          description: "The password of an additional database user; **secret**",
          limits: "16 to 128 characters, without quotes or spaces; user names follow the rules for database names",
          effect: "reload: The old one stops working at once",
        }),
        reads: databaseListSchema().register(docs, {
          description: "A list of the databases that the user may read",
          limits: "`app`, a group's `database`, or names from `database.databases`",
          effect: "reload",
        }),
        writes: databaseListSchema().register(docs, {
          description: "A list of the databases in which the user has all privileges",
          limits: "the same as for `reads`; the two lists cannot both be empty",
          effect: "reload",
        }),
      },
      { hidden: true },
    ),
    "a map of users by name",
    `{ reports: ${USER_EXAMPLE} }`,
    { hidden: true },
  ).optional(),
};
