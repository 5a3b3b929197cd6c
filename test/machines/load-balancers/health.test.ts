import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import {
  HEALTH_CHECKS_FILE,
  HEALTH_SETTINGS_FILE,
  renderHealthCheckList,
  renderHealthSettings,
} from "../../../core/tiers/app/render/healthChecks.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { appFiles, bootApp, APP_GROUP, allowSampleApp, pushApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { requestApp } from "../harness/releases.ts";
import type { ShellResult } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

const [NODE] = APP_GROUP;

let site: Site;
let machine: Machine;

before(async () => {
  site = Site.open();
  machine = await bootApp(site, "app1", NODE);
  await allowSampleApp(machine);
});
after(() => site.close());

/** Installs a release that returns its name on /, `status` on `path` after `seconds`, and 404 elsewhere. */
async function install(name: string, path: string, status: number, seconds = 0): Promise<void> {
  const source = `import time
def application(environ, start):
    status = 200 if environ["PATH_INFO"] == "/" else 404
    if environ["PATH_INFO"] == "${path}":
        time.sleep(${seconds})
        status = ${status}
    start("%d Status" % status, [])
    return [b"${name}"]
`;
  assertDone(await machine.run(`mkdir -p /srv/app/releases/${name} && cat >/srv/app/releases/${name}/wsgi.py`, source));
}

/** @param healthCheck undefined for the files of a version that had no health settings */
function push(release: string | undefined, healthCheck: object | undefined): Promise<ShellResult> {
  const services = {
    web: { https: 443, certificate: "www", healthCheck: { host: "www.example.com", ...healthCheck } },
  };
  const { loadBalancers, appServers } = createPlan(specOf(dualStack({ services })));
  const texts: Record<string, string> = {
    [HEALTH_CHECKS_FILE]: renderHealthCheckList(loadBalancers[0]!.haproxy, appServers[0]!),
    [HEALTH_SETTINGS_FILE]: renderHealthSettings(loadBalancers[0]!.haproxy, appServers[0]!),
  };
  const files = appFiles({ ...NODE, ...(release !== undefined && { release: `releases/${release}` }) })
    .filter(({ path }) => healthCheck !== undefined || path !== HEALTH_SETTINGS_FILE)
    .map((file) => ({ ...file, text: texts[file.path] ?? file.text }));
  return pushApp(machine, NODE, bundleFiles(files));
}

const served = (): Promise<string> => requestApp(machine, NODE, "/");
const mainPid = (): Promise<string> => machine.output("systemctl show -p MainPID app");

test("adding or changing the health settings does not restart the application", async () => {
  assertDone(await push(undefined, undefined));
  const pid = await mainPid();
  assertDone(await push(undefined, {}));
  assertDone(await push(undefined, { timeout: 9 }));
  assert.equal(await mainPid(), pid);
});

test("releases without a health endpoint replace the sample and each other", async () => {
  for (const status of [403, 301, 404]) {
    await install(`site-${status}`, "/healthz", status);
    assertDone(await push(`site-${status}`, {}));
    assert.equal(await served(), `site-${status}`);
  }
});

test("a release that turns 200 into 404 is rolled back, but an operator can return to the previous one", async () => {
  await install("healthy", "/healthz", 200);
  await install("broken", "/healthz", 404);
  assertDone(await push("healthy", {}));
  assert.match(
    (await push("broken", {})).stderr,
    /404 on .* returned 2xx before(.*\n)+.*previous files were restored and/,
  );
  assert.equal(await served(), "healthy");
  assert.match((await machine.run("/opt/ha-cluster/switch-release.sh broken")).stderr, /returned 2xx before/);
  assert.equal(await served(), "healthy");
  assertDone(await machine.run("/opt/ha-cluster/switch-release.sh site-404"));
  assert.equal(await served(), "site-404");
});

test("the release and the path change together, and the push waits for `rise` slow checks", async () => {
  await install("slow", "/ready", 200, 5);
  const began = Date.now();
  assertDone(await push("slow", { path: "/ready", timeout: 8, rise: 3 }));
  assert.ok(Date.now() - began > 3 * (1000 + 5000));
  assert.equal(await served(), "slow");
});

test("a check with a path rejects 404", async () => {
  assert.match((await push("site-404", { path: "/healthz" })).stderr, /404 on .*\/healthz/);
  assert.equal(await served(), "slow");
});
