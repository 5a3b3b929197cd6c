import assert from "node:assert/strict";
import { chownSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import type { Scripts } from "../../../core/push/render/scripts.ts";
import { buildImageArchive } from "../../support/container-images/buildImages.ts";
import { readScripts } from "../harness/bundles.ts";
import { assertDone } from "../harness/databases.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import { findImage } from "../harness/image.ts";
import { installFakeNfs } from "../harness/installFakeNfs.ts";
import { evaluateInLatestRelease, runScriptInstaller } from "../harness/latestRelease.ts";
import type { Machine } from "../harness/machine.ts";
import { RENDERED_VIPS } from "../harness/rendered.ts";

const SITE_URL = `http://${RENDERED_VIPS[0]!}`;
const DOCKERFILE = readFileSync(join(import.meta.dirname, "../../support/container-images/cms/Dockerfile"), "utf8");
const WWW_DATA = 33;

/** Records what the harness of 0.3.0 would push to each server. */
const RECORD_BUNDLES = `
const { DeploySite } = require("./test/machines/harness/deploySite.ts");
const { readScripts } = require("./test/machines/harness/bundles.ts");
const { folder, ...settings } = JSON.parse(process.argv[1]);
const site = Object.assign(Object.create(DeploySite.prototype), settings, { folder: { path: folder } });
const { bundleFiles } = require("./core/render/bundle.ts");
const { renderAppServerFiles, renderAppServerSecretFiles } = require("./core/tiers/app/render/server.ts");
const { SAMPLES } = require("./test/support/samples.ts");
const plan = { ...site.plan(3), database: undefined };
JSON.stringify({
  scripts: readScripts("app-server", "container"),
  secrets: bundleFiles(renderAppServerSecretFiles({ password: "a password of the tests" }, site.group.secrets)),
  files: plan.appServers.map((node) => bundleFiles(renderAppServerFiles(plan, node, SAMPLES))),
})`;

/** Three servers that share one storage, and start with the scripts and files of 0.3.0. */
class ReleasedSite extends DeploySite {
  private release: { scripts: Scripts; secrets: string; files: string[] } | undefined;

  override async boot(): Promise<void> {
    const { group, stack, keyNames } = this;
    const settings = { group, stack, keyNames, folder: this.folder.path };
    this.release = (await evaluateInLatestRelease(RECORD_BUNDLES, settings)) as typeof this.release;
    const storage = join(this.site.directory, "storage");
    mkdirSync(storage);
    chownSync(storage, WWW_DATA, WWW_DATA);
    this.prepareServer = async (machine) => {
      await installFakeNfs(machine);
      await machine.mount(storage, "/export");
      await runScriptInstaller(machine, "app-server", this.release!.scripts);
    };
    await super.boot();
    await this.addServer();
    await this.addServer();
    this.exportTarget();
    this.release = undefined;
  }

  override async pushApps(): Promise<void> {
    if (!this.release) return super.pushApps();
    const machine = this.apps.at(-1)!;
    assertDone(await machine.push("app-server", "secrets", this.release.secrets));
    assertDone(await machine.push("app-server", "files", this.release.files[this.apps.length - 1]!));
  }
}

const site = new ReleasedSite({
  runtime: "container",
  shared: ["var/www/html/content"],
  secrets: { SALT: "a-key-of-the-tests" },
  workers: { queue: "exec sleep 9999" },
});
site.stack = {
  services: { web: { http: 80, https: 443, certificate: "www" } },
  storage: { size: 1, datacenters: ["dc2", "dc3"] },
};
before(() => site.boot());
after(() => site.close());

async function deploy(release: string): Promise<void> {
  const dockerfile = DOCKERFILE.replace("RELEASE=v1", `RELEASE=${release}`);
  const busybox = join(findImage("debian-13"), "bin/busybox");
  const archive = await buildImageArchive(dockerfile, busybox, { programs: ["/usr/bin/tar"] });
  const { code, stdout, stderr } = await site.run([...HA_CLUSTER, "deploy", archive], { timeout: 900_000 });
  assert.equal(code, 0, stdout + stderr);
}

const request = async (path: string, ...options: string[]): Promise<string> =>
  (await site.run(["curl", "-fsS", "--max-time", "30", ...options, SITE_URL + path])).stdout.trim();

/** Requests a path from each server directly. */
const requestFromAll = (path: string, options = ""): Promise<string[]> =>
  Promise.all(
    site.apps.map((machine, index) =>
      machine.output(`curl -s ${options} http://${site.target.servers[index]!.address}:8080${path}`),
    ),
  );

const execInImage = (machine: Machine, script: string): Promise<string> =>
  machine.output(`/opt/ha-cluster/exec-over-ssh.sh $$ sh -c '${script}' </dev/null`);

async function assertFailsNoRequest(change: () => Promise<void>): Promise<void> {
  const done = new AbortController();
  const pages: string[] = [];
  const visit = async (): Promise<void> => {
    while (!done.signal.aborted) {
      pages.push(await request("/"));
      await sleep(100);
    }
  };
  await Promise.all([visit(), change().finally(() => done.abort())]);
  assert.deepEqual(
    pages.filter((page) => !page.startsWith("release ")),
    [],
  );
}

test("the upgrade of a running image fails no request, and keeps its files", async () => {
  await deploy("v1");
  const first = site.apps[0]!;
  assert.equal(await request("/cgi-bin/upload?early.txt", "--data", "early"), "stored");
  await execInImage(first, "echo written | tee in-volume /elsewhere");
  for (const machine of site.apps)
    await runScriptInstaller(machine, "app-server", readScripts("app-server", "container"));

  // Until the next push, the new scripts run in the old units.
  await first.output("systemctl restart app-worker-queue");
  await until(
    "the worker",
    () => first.run("pgrep -x sleep -a"),
    ({ stdout }) => stdout.includes("9999"),
  );
  await assertFailsNoRequest(async () => {
    assertDone(await site.apps[1]!.run("/opt/ha-cluster/switch-release.sh --restart all", "", undefined, 300));
    await site.pushApps();
  });
  assert.deepEqual(await requestFromAll("/content/uploads/early.txt"), ["early", "early", "early"]);
  assert.equal(await execInImage(first, "cat in-volume /elsewhere"), "written\nwritten");
});

test("uploads and logins work on all servers, and survive a second release", async () => {
  Object.assign(site.group, { environment: { AUTH_KEY: "${SALT}" }, disposable: ["var/www/html"] });
  await assertFailsNoRequest(() => site.pushApps());
  const cookie = `login=${await request("/cgi-bin/login")}`;
  const assertSiteWorks = async (release: string): Promise<void> => {
    assert.equal(await request(`/cgi-bin/upload?${release}.txt`, "--data", release), "stored");
    assert.deepEqual(await requestFromAll("/"), Array(3).fill(`release ${release}`));
    for (const name of new Set(["v1", release]))
      assert.deepEqual(await requestFromAll(`/content/uploads/${name}.txt`), [name, name, name]);
    const welcomes = site.apps.map(({ name }) => `welcome to ${name}`);
    assert.deepEqual(await requestFromAll("/cgi-bin/admin", `--cookie ${cookie}`), welcomes);
  };
  await assertSiteWorks("v1");
  await assertFailsNoRequest(() => deploy("v2"));
  await assertSiteWorks("v2");
  assert.equal(await request("/cgi-bin/admin", "--cookie", "login=guessed"), "denied");
});
