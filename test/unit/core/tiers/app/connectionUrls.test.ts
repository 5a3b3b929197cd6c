import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { renderEnvironmentFiles, URL_TEMPLATES_FILE } from "../../../../../core/tiers/app/render/environment.ts";
import { renderRoleSecretFiles } from "../../../../../core/push/render/serverFiles.ts";
import { dualStack, specOf } from "../../../../support/specs.ts";

const PASSWORD = "p@ss/{vip}&";
const ENCODED = "p%40ss%2F%7Bvip%7D%26";

/** Merges the drop-in's environment files as systemd does. The URLs keep their `{vip}` and `{port}` placeholders. */
function loadVariables(keys: object, database = {}, secrets = {}): Record<string, string | undefined> {
  const app = { connectionUrls: true, uses: ["redis"], secrets, ...keys };
  const plan = createPlan(specOf(dualStack({ database, stores: { redis: {} }, appServers: { app } })));
  const node = plan.appServers[0]!;
  const passwords = { vrrp: "", database: PASSWORD, certificateKeys: {}, storePassword: () => PASSWORD };
  const files = [
    ...renderEnvironmentFiles(node),
    ...renderRoleSecretFiles(plan, node, { ...passwords, environments: { app: secrets } }),
  ];
  const text = [...files[0]!.text.matchAll(/^EnvironmentFile=(.+)$/gm)]
    .map(([, path]) => (path!.endsWith("/connection-urls") ? URL_TEMPLATES_FILE : path))
    .map((path) => files.find((each) => each.path === path)!.text)
    .join("");
  return Object.fromEntries([...text.matchAll(/^(\w+)="(.*)"$/gm)].map(([, name, value]) => [name!, value]));
}

test("each runtime gets percent-encoded URLs with the scheme of its libraries", () => {
  const { DATABASE_URL, JDBC_DATABASE_URL, REDIS_URL } = loadVariables({ runtime: "java" });
  assert.equal(DATABASE_URL, `mysql://app:${ENCODED}@{vip}:{port}/app`);
  assert.equal(JDBC_DATABASE_URL, `jdbc:mariadb://{vip}:{port}/app?user=app&password=${ENCODED}`);
  assert.equal(REDIS_URL, `redis://:${ENCODED}@{vip}:6379/0`);
  assert.match(loadVariables({ runtime: "rails" })["DATABASE_URL"]!, /^mysql2:\/\/app:/);
  // With PostgreSQL, the user name has a suffix that is derived from the password.
  assert.match(
    loadVariables({ runtime: "rails" }, { engine: "postgresql" })["DATABASE_URL"]!,
    /^postgresql:\/\/app[^:]+:/,
  );
});

test("only the URLs that apply are set", () => {
  assert.deepEqual(Object.keys(loadVariables({ uses: [] })), ["DATABASE_URL"]);
  assert.doesNotMatch(Object.keys(loadVariables({ connectionUrls: false })).join(), /URL/);
});

test("the URL names the CA from `database.tls: used` on", () => {
  assert.doesNotMatch(loadVariables({}, { tls: "offered" })["DATABASE_URL"]!, /\?/);
  assert.match(loadVariables({}, { tls: "used" })["DATABASE_URL"]!, /ssl_ca=\/etc\/app-database-ca.pem$/);
  const urls = loadVariables({ runtime: "java" }, { engine: "postgresql", tls: "used" });
  assert.match(urls["DATABASE_URL"]!, /app\?sslmode=verify-full&sslrootcert=\/etc\/app-database-ca.pem$/);
  assert.match(urls["JDBC_DATABASE_URL"]!, /&sslmode=verify-full&sslrootcert=\/etc\/app-database-ca.pem$/);
});

test("`environment` and `secrets` override the URLs and a data store's variables", () => {
  const own = Object.fromEntries(Object.keys(loadVariables({})).map((name) => [name, "mine"]));
  assert.equal(Object.keys(own).length, 5);
  assert.deepEqual(loadVariables({ environment: own }), own);
  assert.deepEqual(loadVariables({}, {}, own), own);
});
