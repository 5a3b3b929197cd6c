import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { parse } from "yaml";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { findImage } from "../harness/image.ts";
import { buildAptArchive, EXAMPLES_RELEASE } from "../../cloud/examples/downloads.ts";
import { buildFromReadme } from "../../cloud/examples/buildFromReadme.ts";
import { buildPythonIndex, generateWagtailProject } from "../../cloud/examples/exampleReleases.ts";
import { buildNpmRegistry } from "../../cloud/examples/npmRegistry.ts";
import { buildRoundcube } from "../../cloud/examples/roundcube.ts";
import type { RawStack } from "../../support/specs.ts";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { NODE_MIRROR, serveNodeMirror } from "../harness/nodeMirror.ts";
import { Site } from "../harness/site.ts";
import { startLocalDatabase } from "../releases/localDatabase.ts";

const EXAMPLES = join(ROOT, "docs", "examples");

function readExampleKeys(name: string): RawStack {
  const text = readFileSync(join(EXAMPLES, `Pulumi.${name}.yaml`), "utf8");
  const { config } = parse(text) as { config: Record<string, Record<string, RawStack>> };
  return { ...config["ha-cluster:appServers"]![name], release: "shop" };
}

function readExampleFile(name: string, path: string): Record<string, string> {
  return { [path]: readFileSync(join(EXAMPLES, name, path), "utf8") };
}

async function boot(t: TestContext, runtime: string, packages: string[]): Promise<AppUnderTest> {
  const archive = await buildAptArchive(packages, findImage(EXAMPLES_RELEASE));
  const site = Site.open({ image: EXAMPLES_RELEASE });
  t.after(() => site.close());
  const app = await AppUnderTest.boot(site, runtime, archive);
  app.stack = DEFAULT_HEALTH_CHECK;
  return app;
}

test("Roundcube serves its login page, and a release with a syntax error is rolled back", async (t) => {
  const example = readExampleKeys("roundcube");
  const secrets = { SESSION_KEY: "24 characters for a test", DATABASE_URL: "mysql://app@198.51.100.200/app" };
  const keys = { ...example, secrets, connectionUrls: false };
  const release = await buildRoundcube();
  const app = await boot(t, "php", example["packages"] as string[]);
  await startLocalDatabase(app.machine);
  assertDone(await app.deploy(keys, {}, release));
  const assets = [...(await app.request()).matchAll(/(?:href|src)="([^"?]+\.(?:css|js))\?/g)];
  assert.ok(assets.length > 5, await app.machine.output("journalctl -n 20"));
  for (const [, path] of assets)
    assert.match(await app.request(`/${path!}`, "-I"), /type: text\/(css|javascript)/i, path);
  assert.match(await app.request("/healthz", "-I"), / 403 /);
  assert.match(await app.request("/migrate.php", "-I"), / 404 /);

  const { stderr } = await app.deploy(keys, { "program/include/rcmail_output_html.php": "<?php (;" }, release);
  assert.match(stderr, /200 before, now 500.*syntax error.*restored and applied/s);
  const typo = await app.deploy({ ...keys, documentRoot: "public" }, {}, release);
  assert.match(typo.stderr, /has no folder public\. Correct appServers.*restored and applied/s);
  assert.match(await app.request(), /rcmloginuser/);
});

test("Express is installed with npm, and a release with a syntax error is rolled back", async (t) => {
  const keys = { ...readExampleKeys("express"), packageIndex: "http://127.0.0.1:8099/", nodeMirror: NODE_MIRROR };
  const release = join(EXAMPLES, "express");
  const registry = await buildNpmRegistry(join(release, "package.json"), keys.packageIndex);
  const app = await boot(t, "python", ["npm"]);
  await serveNodeMirror(app.machine);
  await app.machine.mount(registry, "/index");
  await app.machine.output("systemd-run -q python3 -m http.server -b 127.0.0.1 -d /index 8099");
  assertDone(await app.deploy(keys, {}, release));
  assert.match(await app.request("/assets/site.css"), /font-family/);

  const lock = await app.machine.output("cat /srv/app/current/package-lock.json");
  const { stderr } = await app.deploy(keys, { "package-lock.json": lock, "server.js": "(;" }, release);
  assert.match(stderr, /SyntaxError.*restored and applied/s);
  assert.match(await app.request(), /Hello from production/);
});

test("Wagtail runs on current Django, with the manual's database driver", async (t) => {
  const example = readExampleKeys("wagtail");
  const keys = { ...example, secrets: { SECRET_KEY: "a key of the tests" }, packageIndex: "http://127.0.0.1:8099/" };
  const [release, index] = [join(await generateWagtailProject(), "wagtail"), await buildPythonIndex()];
  const app = await boot(t, "python", [...(example["packages"] as string[]), "python3-venv"]);
  await app.machine.mount(index, "/index");
  await app.machine.output("systemd-run -q python3 -m http.server -b 127.0.0.1 -d /index 8099");
  await startLocalDatabase(app.machine);
  assertDone(await app.deploy(keys, readExampleFile("wagtail", "mysite/settings/local.py"), release));
  assert.match(await app.request("/", "-H Host:www.example.com"), /Welcome to your new Wagtail site/);
});

test("Redmine serves its login page and its assets", async (t) => {
  const example = readExampleKeys("redmine");
  const secrets = { SECRET_KEY_BASE: "a key of the tests", DATABASE_URL: "mysql2://app@198.51.100.200/app" };
  const release = join(await buildFromReadme("Redmine"), "redmine");
  const app = await boot(t, "rails", example["packages"] as string[]);
  await startLocalDatabase(app.machine);
  const settings = readExampleFile("redmine", "instances/default/config/database.yml");
  assertDone(await app.deploy({ ...example, secrets, connectionUrls: false }, settings, release));
  const assets = [...(await app.request("/login")).matchAll(/(?:href|src)="(\/[^"?]+\.(?:css|js))["?]/g)];
  assert.ok(assets.length > 1, await app.machine.output("journalctl -n 20"));
  for (const [, path] of assets)
    assert.match(await app.request(path, "-I"), /type: text\/(css|javascript)|\/javascript/i, path);
});
