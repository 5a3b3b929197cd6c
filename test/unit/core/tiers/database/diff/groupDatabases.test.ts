import assert from "node:assert/strict";
import { test } from "node:test";
import { describeUserChanges } from "../../../../../../core/tiers/database/diff/describeUserChanges.ts";
import {
  describeDatabaseSwitches,
  planAccountLock,
} from "../../../../../../core/tiers/database/diff/groupDatabases.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";
import { findChangeProblems, testRefusedChange } from "../../../../../support/changes.ts";
import { dualStack, type RawStack, specOf } from "../../../../../support/specs.ts";
import { stateOf } from "../../../../../support/state.ts";
import { summarizeChange } from "../../../../../support/summarizeChange.ts";

const stackWith = (database?: string, keys: RawStack = {}): RawStack =>
  dualStack({ appServers: { app: { database, ...keys } } });
const planWith = (database?: string) => createPlan(specOf(stackWith(database)));
const deployWith = (database?: string) => parseDeployedState(stateOf(planWith(database)));

test("a group can switch between any databases that it names", () => {
  const values = ["app", "blog", "shop", "none"];
  for (const before of [undefined, ...values])
    for (const now of [...values, ...(before === "app" || before === "none" ? [undefined] : [])])
      assert.deepEqual(findChangeProblems({ before: stackWith(before), now: stackWith(now) }), []);
});

testRefusedChange(
  "refuses to remove the name of a group's own database",
  { before: stackWith("blog"), now: stackWith() },
  "appServers.app.database",
  /from its database blog to the built-in one/,
  /To switch, set it to app/,
);

testRefusedChange(
  "refuses a switch while the running application rereads its password",
  { before: stackWith(undefined, { readsPasswordFile: true }), now: stackWith("blog") },
  "appServers.app.database",
  /while the servers use `readsPasswordFile`/,
  /remove `readsPasswordFile` and run/,
);

test("the preview says what happens to the data, the accounts and the backups", () => {
  const describeChange = (before?: string, now?: string): string[] =>
    [describeUserChanges, describeDatabaseSwitches].flatMap((list) => list(planWith(now), deployWith(before)));
  assert.deepEqual(describeChange("blog", "blog"), []);
  assert.deepEqual(describeChange(undefined, "blog"), [
    "database.databases: blog is created if it does not exist",
    "database account blog_owner: writes blog",
    "appServers.app.database: the servers switch from app to blog, which is EMPTY if it is new; no data is copied or deleted",
    "appServers.app.database: the password of app, which they had, works until `secretVersions.databasePassword` changes",
  ]);
  assert.deepEqual(describeChange("blog", "none"), [
    "database.databases: blog keeps its data, but is NO LONGER backed up",
    "database account blog_owner: is LOCKED after the applications have been updated",
    "appServers.app.database: the servers switch from blog to no database; no data is copied or deleted",
  ]);
});

test("a password rotation does not restart a group without an account", () => {
  const rotated = { ...stackWith("none"), secretVersions: { databasePassword: 2 } };
  assert.doesNotMatch(summarizeChange(stackWith("none"), rotated), /app-dc1-1/);
});

test("the step that locks accounts is due when they change, even after an interrupted run", () => {
  const plan = (deployed: string | undefined, label: string | undefined, now?: string) =>
    planAccountLock(planWith(now), { ...deployWith(deployed), labels: { "database-accounts": label } });
  const [blog, none] = ["accounts: blog_owner", "accounts: none"];
  assert.equal(plan(undefined, undefined), undefined);
  assert.deepEqual(plan("blog", blog, "blog"), { label: blog, isDue: false });
  assert.deepEqual(plan("blog", blog, "app"), { label: none, isDue: true });
  assert.deepEqual(plan("app", blog, "app"), { label: none, isDue: true });
  assert.deepEqual(plan("blog", none, "app"), { label: `${none}, again`, isDue: true });
  assert.deepEqual(plan("app", `${none}, again`, "app"), { label: `${none}, again`, isDue: false });
});
