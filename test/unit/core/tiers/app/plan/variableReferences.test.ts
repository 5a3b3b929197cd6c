import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { checkPlan, listPlanWarnings } from "../../../../../../core/plan/checkPlan.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { NOTHING_DEPLOYED } from "../../../../../../core/config/slots.ts";
import { renderRoleSecretFiles } from "../../../../../../core/push/render/serverFiles.ts";
import { renderAppEnvironment } from "../../../../../../core/tiers/app/render/appFiles.ts";
import { renderEnvironmentFiles } from "../../../../../../core/tiers/app/render/environment.ts";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";
import { dualStack, NOW, type RawStack, specOf } from "../../../../../support/specs.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const TOKEN = 'a "token" \\ with `$HOME` and ${DATACENTER}\\';

function planGroup(keys: RawStack, database: RawStack = {}) {
  const app = { uses: ["redis"], secrets: { TOKEN }, ...keys };
  const spec = specOf(dualStack({ database, stores: { redis: {} }, appServers: { app } }));
  return { spec, plan: createPlan(spec) };
}

/** Returns the variables that an application gets, and the text of the files that a preview shows. */
function loadVariables(
  keys: RawStack,
  {
    database = {},
    token = { TOKEN },
    previous = "",
  }: { database?: RawStack; token?: Record<string, string>; previous?: string } = {},
) {
  const { plan } = planGroup(keys, database);
  const node = plan.appServers[0]!;
  const passwords = { vrrp: "", database: "db-password", certificateKeys: {}, storePassword: () => "store-password" };
  const secrets = renderRoleSecretFiles(plan, node, { ...passwords, environments: { app: token } });
  const plain = renderEnvironmentFiles(node);
  const read = (files: typeof plain, name: string): string => files.find(({ path }) => path.endsWith(name))?.text ?? "";
  const texts = [
    previous,
    renderAppEnvironment(node, plan.database),
    read(secrets, "/app.env"),
    read(secrets, "/url-templates"),
    read(plain, "/environment"),
    read(secrets, "/environment"),
  ];
  const paths = texts.map((_, index) => join(folder.path, String(index)));
  for (const [index, path] of paths.entries()) writeFileSync(path, texts[index]!);
  const expanded = execFileSync(join(ROOT, "core/tiers/app/server/expand-variables.pl"), paths, { encoding: "utf8" });
  const entries = [...[...texts.slice(1), expanded].join("").matchAll(/^(\w+)="?(.*?)"?$/gm)];
  const variables = Object.fromEntries(entries.map(([, name, value]) => [name!, value!.replaceAll(/\\(.)/g, "$1")]));
  return { variables, expanded, shown: JSON.stringify([plan, plain]) };
}

test("references are expanded once, on the server, and other text stays", () => {
  const unchanged = "$DATABASE_HOST pa$$word ${OTHER} ${TOKEN:-x} ${PLAIN} \\ ${";
  const environment = {
    PLAIN: unchanged,
    MIXED: `\\\${DATABASE_PASSWORD}"\${TOKEN}${unchanged}`,
    ESCAPED: "$${DATABASE_PASSWORD}",
    BOTH: "$${TOKEN}=${REDIS_PASSWORD}",
    HTTP_PORT: "${PORT}",
  };
  const { variables, shown } = loadVariables({ environment, port: 9000 });
  assert.deepEqual(
    Object.keys(environment).map((name) => variables[name]),
    [unchanged, `\\db-password"${TOKEN}${unchanged}`, "${DATABASE_PASSWORD}", "${TOKEN}=store-password", "9000"],
  );
  assert.doesNotMatch(shown, /db-password|store-password|a \\"token/);
});

test("a reference gets what the application sees, and a variable that refers to itself gets the provided value", () => {
  const environment = {
    DATABASE_NAME: "other",
    DATABASE_PASSWORD: "${TOKEN}",
    ALIAS: "${DATABASE_NAME}:${DATABASE_PASSWORD}",
    REDIS_PORT: "${REDIS_PORT}/1",
    REDIS_PASSWORD: ":${REDIS_PASSWORD}",
  };
  const { ALIAS, REDIS_PORT, REDIS_PASSWORD } = loadVariables({ environment }).variables;
  assert.deepEqual([ALIAS, REDIS_PORT, REDIS_PASSWORD], [`other:${TOKEN}`, "6379/1", ":store-password"]);
});

test("every provided variable can be referred to", () => {
  const cases: [keys: RawStack, database: RawStack][] = [
    [
      { runtime: "java", connectionUrls: true },
      { engine: "postgresql", tls: "used", readPort: 5433 },
    ],
    [{ readsPasswordFile: true }, {}],
  ];
  for (const [keys, database] of cases) {
    const provided = loadVariables(keys, { database }).variables;
    const names = Object.keys(provided).filter(
      (name) => !(name === "DATABASE_PASSWORD" && "readsPasswordFile" in keys),
    );
    const environment = Object.fromEntries(names.map((name) => [`MY_${name}`, `\${${name}}`]));
    const { variables } = loadVariables({ ...keys, environment }, { database });
    for (const name of names) assert.equal(variables[`MY_${name}`], provided[name], name);
  }
});

test("while a renamed secret has arrived but the new reference has not, the variable keeps its value", () => {
  const keys = { environment: { ALIAS: "${TOKEN}" } };
  const previous = loadVariables(keys).expanded;
  assert.equal(loadVariables(keys, { token: { RENAMED: "new" }, previous }).variables["ALIAS"], TOKEN);
});

test("a variable that the group does not get is an error, and an unknown one is a warning", () => {
  const judge = (value: string, keys: RawStack = {}): string => {
    const { spec, plan } = planGroup({ ...keys, environment: { ALIAS: value, ...(keys["environment"] as object) } });
    const isAbout = ({ path }: { path: string }): boolean => path.endsWith("environment.ALIAS");
    if (checkPlan(spec, plan, NOW).some(isAbout)) return "error";
    return listPlanWarnings(spec, plan, NOW, NOTHING_DEPLOYED).some(isAbout) ? "warning" : "fine";
  };
  assert.equal(judge("${DATABASE_URL}"), "error");
  assert.equal(judge("${REDIS_URL}"), "error");
  assert.equal(judge("${DATABASE_PASSWORD}", { readsPasswordFile: true }), "error");
  assert.equal(judge("${DATABASE_PASSWORD}", { database: "none" }), "error");
  assert.equal(judge("${PORT}", { runtime: "container" }), "error");
  assert.equal(judge("${PORT}", { runtime: "container", environment: { PORT: "3000" } }), "fine");
  const registry = { registry: { host: "ghcr.io", user: "acme" }, secrets: { REGISTRY_PASSWORD: "a password" } };
  assert.equal(judge("${REGISTRY_PASSWORD}", { runtime: "container", ...registry }), "warning");
  assert.equal(judge("${TOKN}"), "warning");
  assert.equal(judge("$${TOKN} $${DATABASE_URL} ${TOKEN}"), "fine");
});
