import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { lab, runCliOrFail } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { Browser, HOST } from "./browser.ts";
import { addReleaseMarkers, downloadDependencies, prepareReleases } from "./exampleReleases.ts";
import { exampleCluster, exampleStackFile, openExampleStack } from "./exampleStack.ts";
import { getMirrorUrl, startPackageMirror } from "./packageMirror.ts";

/** The examples share one cluster, with a VIP each. `recordPath` is the page that shows the test's database record. */
const GROUPS = {
  wagtail: { vip: "203.0.113.242", recordPath: "/first/", staticPrefix: "/static" },
  fastapi: { vip: "203.0.113.243", recordPath: "/", staticPrefix: "/static" },
  spring: { vip: "203.0.113.244", recordPath: "/", staticPrefix: "" },
  redmine: { vip: "203.0.113.245", recordPath: "/projects.atom", staticPrefix: "" },
};
const RECORD = "FirstRecord";
const PASSWORD = "a password for the lab";

/** Loads a page, and submits `fields` with the page's Django or Rails CSRF token. Expects a redirect. */
async function submitForm(browser: Browser, path: string, fields: Record<string, string>, action = path) {
  const page = await browser.page(path);
  const [, name, token] = /name="(csrfmiddlewaretoken|authenticity_token)" value="([^"]+)"/.exec(page)!;
  await browser.submit(action, { [name!]: token!, ...fields }, 302);
}

/** Asserts that nginx serves each local style sheet and script of a page. */
async function assertAssetsLoad(browser: Browser, path: string): Promise<void> {
  const assets = [...(await browser.page(path)).matchAll(/(?:href|src)="(\/[^"?]+\.(?:css|js))["?]/g)];
  assert.ok(assets.length > 1, `${path} links to ${assets.length} assets`);
  for (const [, asset] of assets) {
    const { status, body } = await browser.request(asset!, "--head");
    assert.equal(status, 200, asset);
    assert.match(body, /^content-type: (text\/css|\w+\/javascript)/im, asset);
    assert.match(body, /^etag: "[0-9a-f]+-[0-9a-f]+"/im, `${asset} has nginx's ETag format`);
  }
}

describe("the example stack files for Wagtail, FastAPI, Spring Boot and Redmine", () => {
  const folder = temporaryFolder();
  const caFile = join(folder.path, "ca.pem");
  const visit = ({ vip }: { vip: string }) => new Browser(lab, { vip, caFile, cookieFile: join(folder.path, vip) });
  const wagtail = visit(GROUPS.wagtail);
  const fastapi = visit(GROUPS.fastapi);
  const spring = visit(GROUPS.spring);
  const redmine = visit(GROUPS.redmine);
  let mirror: { close: () => void } | undefined;
  let stack: Stack;

  async function publishWagtailPage(fields: Record<string, string>): Promise<void> {
    const [, homeId] = /href="\/admin\/pages\/(\d+)\/">\s*\d+ Page/.exec(await wagtail.page("/admin/"))!;
    await submitForm(wagtail, `/admin/pages/add/home/homepage/${homeId!}/`, { ...fields, "action-publish": "yes" });
  }

  before(async () => {
    writeFileSync(caFile, CERTIFICATE);
    const { aptArchive, wheelIndex } = await downloadDependencies();
    await prepareReleases(folder.path);
    await removeLeftovers();
    mirror = await startPackageMirror(aptArchive);
    const file = exampleStackFile("wagtail", "fastapi", "spring-boot", "redmine");
    for (const [group, { vip }] of Object.entries(GROUPS))
      file.set(`vips.${group}`, { ipv4: vip }).set(`services.${group}.vips`, group);
    for (const group of ["wagtail", "fastapi"]) file.set(`appServers.${group}.packageIndex`, getMirrorUrl(wheelIndex));
    stack = await openExampleStack(file, folder.path);
    await stack.up();
  });
  after(async () => {
    mirror?.close();
    await removeLeftovers().finally(() => folder.remove());
  });

  test("Wagtail: a user created with `exec` logs in and publishes a page", async () => {
    const createUser = "python manage.py createsuperuser --noinput --username editor --email editor@example.com";
    const command = ["env", `DJANGO_SUPERUSER_PASSWORD=${PASSWORD}`, ...createUser.split(" ")];
    await runCliOrFail("exec", stack, "--group", "wagtail", "--", ...command);
    await assertAssetsLoad(wagtail, "/admin/login/");
    await submitForm(wagtail, "/admin/login/", { username: "editor", password: PASSWORD });
    await publishWagtailPage({ title: RECORD, slug: "first" });
    assert.ok((await wagtail.page("/first/")).includes(RECORD));
  });

  test("Wagtail: the scheduled job publishes a page after its go-live time", async () => {
    const goLiveAt = new Date(Date.now() + 40_000).toISOString();
    await publishWagtailPage({ title: "Scheduled page", slug: "scheduled", go_live_at: goLiveAt });
    const readStatus = async () => (await wagtail.request("/scheduled/")).status;
    assert.equal(await readStatus(), 404);
    await until("the page to go live", readStatus, (status) => status === 200, { seconds: 240, intervalMs: 5000 });
    const logs = await runCliOrFail("logs", stack, "--group", "wagtail", "--since", "10m");
    assert.equal(logs.match(/job-publish: Published: "Scheduled page"/g)?.length, 1, logs);
  });

  test("Redmine: the administrator logs in and creates a project", async () => {
    await assertAssetsLoad(redmine, "/login");
    await submitForm(redmine, "/login", { username: "admin", password: "admin" });
    const passwords = { password: "admin", new_password: PASSWORD, new_password_confirmation: PASSWORD };
    await submitForm(redmine, "/my/password", passwords);
    const project = { "project[name]": RECORD, "project[identifier]": "first", "project[is_public]": "1" };
    await submitForm(redmine, "/projects/new", project, "/projects");
    assert.ok((await redmine.page("/projects/first")).includes(RECORD));
  });

  test("Spring Boot: writes and reads a record, and generates HTTPS URLs", async () => {
    const { status, body } = await spring.request("/", "--include", "--data", `text=${RECORD}`);
    assert.equal(status, 201, body);
    assert.equal(/^location: (\S+)/im.exec(body)?.[1], `https://${HOST}/`);
    assert.deepEqual(JSON.parse(await spring.page("/")), [RECORD]);
    assert.match(await spring.page("/site.css"), /font-family/);
  });

  test("FastAPI: writes and reads a record", async () => {
    await fastapi.submit(`/?text=${RECORD}`, {}, 201);
    assert.deepEqual(JSON.parse(await fastapi.page("/")), [RECORD]);
    assert.match(await fastapi.page("/static/site.css"), /font-family/);
  });

  test("a new release of each application fails no request, and keeps users logged in", async (t) => {
    await addReleaseMarkers(folder.path, "second release");
    const targets = Object.values(GROUPS).map(({ vip, recordPath }) => ({
      url: `https://${vip}${recordPath}`,
      host: HOST,
      servername: HOST,
      caFile,
      contains: RECORD,
    }));
    await withoutFailedRequests(t, () => stack.up(), { of: exampleCluster, targets, perSecond: 2 });
    for (const group of Object.values(GROUPS))
      for (let request = 0; request < 4; request++)
        assert.equal(await visit(group).page(`${group.staticPrefix}/release.txt`), "second release");
    await wagtail.page("/admin/");
    await redmine.page("/my/account");
  });

  test("`verify` is clean once Redmine's table without a primary key is altered as the warning suggests", async () => {
    const verifier = new Verifier(stack);
    const { stdout } = await verifier.run("--json");
    const statement = /ALTER TABLE `app`.`changeset_parents` .*?PRIMARY KEY/.exec(stdout);
    assert.ok(statement, stdout);
    const { code, stderr } = await lab.sshWithInput(exampleCluster.databases[0]!, "mariadb", statement[0]);
    assert.equal(code, 0, stderr);
    await verifier.waitUntilClean();
  });
});
