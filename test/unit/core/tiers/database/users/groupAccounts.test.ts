import assert from "node:assert/strict";
import { test } from "node:test";
import { validate } from "../../../../../../core/config/validate.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { renderServerFiles } from "../../../../../../core/push/render/serverFiles.ts";
import { renderServerSecrets } from "../../../../../../core/push/render/secrets.ts";
import { DerivedSecrets } from "../../../../../../core/secrets/derive.ts";
import { DATABASE_ENGINES } from "../../../../../../core/tiers/database/engines.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import { dualStack, type RawStack, stackWithExistingAppHosts } from "../../../../../support/specs.ts";

const GROUPS = {
  app: {},
  blog: { database: "blog" },
  worker: { database: "blog", connectionUrls: false },
  shop: { database: "shop" },
  proxy: { database: "none", uses: ["redis"], connectionUrls: true },
  pages: { runtime: "static", release: "." },
};
const ACCOUNTS = ["app", "blog_owner", "shop_owner"];

for (const engine of Object.keys(DATABASE_ENGINES)) {
  const users = { reports: { password: "the-password-of-reports", reads: ["blog"] } };
  const stack = dualStack({ appServers: GROUPS, database: { engine, users }, stores: { redis: {} } });
  const { spec, secrets } = validate({ ...stack, services: { web: { http: 80, servers: "app" } } }, "dev");
  const plan = createPlan(spec!);
  const derived = DerivedSecrets.of(secrets!, plan);
  const renderAll = (group: string): string => {
    const node = plan.appServers.find((each) => each.group === group)!;
    const files = [...renderServerFiles(plan, node, SAMPLES), ...renderServerSecrets(plan, node, secrets!, derived)];
    return files.map(({ text }) => text).join("");
  };

  test(`${engine}: a group's servers get the password of its own account, and no other`, () => {
    const listAccounts = (group: string): string =>
      ACCOUNTS.filter((name) => renderAll(group).includes(derived.databasePassword(name))).join();
    assert.deepEqual(Object.keys(GROUPS).map(listAccounts), ["app", "blog_owner", "blog_owner", "shop_owner", "", ""]);
    assert.ok(Object.keys(GROUPS).every((group) => !renderAll(group).includes(users.reports.password)));
  });

  test(`${engine}: naming a database adds its URL, unless the group turns URLs off`, () => {
    assert.match(renderAll("blog"), /^DATABASE_URL="\w+:\/\/blog_owner\w*:\w+@\{vip\}:\{port\}\/blog"$/m);
    for (const group of ["app", "worker", "proxy"]) assert.doesNotMatch(renderAll(group), /^DATABASE_URL=/m);
    assert.match(renderAll("proxy"), /^REDIS_URL=/m);
    assert.doesNotMatch(renderAll("proxy"), /^DATABASE_(NAME|USER)=/m);
  });
}

test("a group's database must have a safe name, and needs a managed database", () => {
  const cases: [keys: RawStack, cause: RegExp][] = [
    [{ database: "my-blog" }, /lowercase letters, digits and underscores/],
    [{ database: "a'; DROP DATABASE app" }, /lowercase letters, digits and underscores/],
    [{ database: "mysql" }, /reserved/],
    [{ database: "blog_owner" }, /reserved/],
    [{ database: false }, /the name of a database, or `none`/],
    [{ database: "none", readsPasswordFile: true }, /no password/],
  ];
  for (const [keys, cause] of cases) {
    const { problems } = validate(dualStack({ appServers: { app: keys } }), "dev");
    assert.deepEqual(
      problems.map(({ path }) => path),
      ["appServers.app.database"],
    );
    assert.match(`${problems[0]!.cause} ${problems[0]!.hint}`, cause);
  }
  const existing = stackWithExistingAppHosts();
  const { app } = existing["appServers"] as Record<string, RawStack>;
  const { problems } = validate({ ...existing, appServers: { app: { ...app, database: "blog" } } }, "dev");
  assert.match(problems[0]!.cause, /only to servers that ha-cluster creates/);
});
