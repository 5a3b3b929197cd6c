import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../../support/randomCases.ts";
import { describeUserChanges } from "../../../../../../core/tiers/database/diff/describeUserChanges.ts";
import { renderConfigTextByServer } from "../../../../../../core/diff/files.ts";
import { checkUnencryptedSecrets } from "../../../../../../program/projectFiles.ts";
import { validate } from "../../../../../../core/config/validate.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { renderDatabaseSecretFiles } from "../../../../../../core/tiers/database/render/databaseFiles.ts";
import { DATABASE_ENGINES } from "../../../../../../core/tiers/database/engines.ts";
import { DATABASE_USERS_FILE } from "../../../../../../core/tiers/database/users/users.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";
import { changedFiles } from "../../../../../../core/push/render/bundle.ts";
import { toConfigs } from "../../../../../support/state.ts";

const password = "hidden-and-long-enough";
const BLOG = { databases: ["blog"], users: { wp: { password, writes: ["blog"], reads: ["app"] } } };

const validateDatabase = (database: unknown) => validate(dualStack({ database }), "dev");
const planWithDatabase = (database: object) => createPlan(specOf(dualStack({ database })));
const bundles = (database: object) => renderConfigTextByServer(planWithDatabase(database), SAMPLES);

test("only database servers receive the users file, and passwords go in a root-only file tied to that user list", () => {
  const [without, now] = [bundles({}), bundles(BLOG)];
  for (const [id, text] of Object.entries(now))
    assert.deepEqual(changedFiles(without[id]!, text), id.startsWith("db-") ? [DATABASE_USERS_FILE] : []);
  assert.match(now["db-dc1"]!, /^DATABASES="blog"\nUSERS="wp"\nREADS_wp="app blog"\nWRITES_wp="blog"$/m);
  assert.doesNotMatch(JSON.stringify([planWithDatabase(BLOG), now]), /hidden-/);
  const piped = validateDatabase({ ...BLOG, users: { wp: { ...BLOG.users.wp, password: `${password}\n` } } });
  const { mode, text } = renderDatabaseSecretFiles(planWithDatabase(BLOG).database!, "", piped.secrets).at(-1)!;
  const list = /^LIST=(\w+)$/m.exec(now["db-dc1"]!)![1]!;
  assert.deepEqual([mode, text], ["0600", `PASSWORD_wp=${password}\nFOR=${list}\n`]);
  assert.ok(!bundles({ ...BLOG, users: { wp: { password, reads: ["app", "blog"] } } })["db-dc1"]!.includes(list));
});

test("names and passwords with shell or SQL metacharacters are refused without revealing the password", async () => {
  const marks = fc.constantFrom(..."' \" ` \\ $ ; & | ( ) < > é".split(" "), " ", "\n");
  await fc.assert(
    fc.property(marks, (mark) => {
      const name = `a${mark}b`;
      const { problems } = validateDatabase({
        databases: [name],
        users: { [name]: { password: password + name, reads: ["app"] } },
      });
      assert.equal(problems.length, 3);
      assert.doesNotMatch(JSON.stringify(problems), /hidden/);
    }),
  );
  for (const users of [
    password,
    [password],
    { wp: password },
    { wp: { pasword: password } },
    { wp: { password: [password] } },
  ]) {
    assert.notDeepEqual(validateDatabase({ users }).problems, []);
    assert.doesNotMatch(
      JSON.stringify([validateDatabase({ users }).problems, validateDatabase([{ users }]).problems]),
      /hidden/,
    );
  }
});

test("reserved database names are refused, and similar names are accepted", () => {
  const isRefused = (name: string): boolean => validateDatabase({ databases: [name] }).problems.length > 0;
  for (const name of "root sys template1 pg pg_x ha_cluster a_owner a_reader app_0123abcd".split(" "))
    assert.ok(isRefused(name), name);
  for (const name of ["rooted", "pgx", "owner", "app_cache", "a".repeat(32)]) assert.ok(!isRefused(name), name);
  assert.ok(isRefused("a".repeat(33)));
});

test("a password has 16 to 128 characters", () => {
  const problemsOf = (length: number) =>
    validateDatabase({ users: { wp: { password: "x".repeat(length), reads: ["app"] } } }).problems.length;
  assert.deepEqual([15, 16, 128, 129].map(problemsOf), [1, 0, 0, 1]);
});

test("an unencrypted password is refused", () => {
  assert.deepEqual(
    checkUnencryptedSecrets({ database: BLOG }).map(({ path }) => path),
    ["database.users.wp.password"],
  );
  for (const users of [null, password]) assert.deepEqual(checkUnencryptedSecrets({ database: { users } }), []);
});

test("the preview lists each added, changed or removed user and database once, while any node lacks the change", () => {
  const said = (before: object, now: object) =>
    describeUserChanges(planWithDatabase(now), {
      configs: toConfigs({ ...bundles(before), "db-dc1": bundles(now)["db-dc1"]! }),
    });
  assert.deepEqual(said(BLOG, BLOG), []);
  assert.deepEqual(describeUserChanges(planWithDatabase(BLOG), { configs: {} }), []);
  assert.deepEqual(said({}, BLOG), [
    "database.databases: blog is created if it does not exist",
    "database.users.wp: writes blog and reads app; a manually created user of that name, if any, becomes managed",
  ]);
  assert.deepEqual(said(BLOG, { ...BLOG, users: { wp: { password, reads: ["blog"] } } }), [
    "database.users.wp: reads blog; previously: writes blog and reads app",
  ]);
  assert.deepEqual(said(BLOG, {}), [
    "database.databases: blog keeps its data, but is NO LONGER backed up",
    "database.users.wp: is LOCKED, and its sessions are terminated",
  ]);
});

test("a user problem reported by a node counts as drift for every engine", () => {
  for (const engine of Object.values(DATABASE_ENGINES)) {
    assert.equal(engine.parseStatus(new Map([["users", "wp is locked"]]))?.drift[0]?.found, "wp is locked");
    assert.equal(engine.parseStatus(new Map([["users", ""]]))?.drift.length, 0);
    const both = engine.parseStatus(new Map(Object.entries({ users: "wp is locked", account: "it is gone" })))!;
    assert.deepEqual(
      both.drift.map(({ found }) => found),
      ["it is gone", "wp is locked"],
    );
  }
});
