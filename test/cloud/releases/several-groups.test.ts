import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { cluster, INTERNAL_VIP, lab, openTestStack, stackFile } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { RELEASES, writeRelease } from "../../support/sampleReleases.ts";
import { removeLeftovers } from "../harness/leftovers.ts";

const { responding, broken } = RELEASES["python"]!;

/** A release that loads only with its own entry point and variables, and connects to DATABASE_URL for each request. */
const SHOP = {
  "shop.py": `import os, pymysql, urllib.parse
URL = urllib.parse.urlsplit(os.environ["DATABASE_URL"])
BODY = f"{os.environ['MODE']} {os.environ['DATACENTER']} {URL.hostname}:{URL.port}"
def application(environ, start):
    pymysql.connect(host=URL.hostname, port=URL.port, user=URL.username, password=URL.password, database=URL.path[1:]).close()
    start("200 OK", [])
    return [BODY.encode()]
`,
};
const SHOP_KEYS = { wsgi: "shop", threads: 20, connectionUrls: true, environment: { MODE: "one", DATACENTER: "own" } };

/** The URLs to request during a deployment. The response body is not checked, because it differs between releases. */
const TRAFFIC = { targets: (["ipv4", "ipv6"] as const).map((family) => ({ url: cluster.url(family, "/healthz") })) };

const folder = temporaryFolder();
const file = stackFile()
  .set("services.web.servers", "app")
  .set("services.api", { http: 8001, servers: "api", vips: "www" });

function setGroup(group: string, files: Record<string, string>, keys = {}): void {
  const release = join(folder.path, group);
  writeRelease(release, files);
  file.set(`appServers.${group}`, { runtime: "python", release, database: "app", ...keys });
}

async function up(): Promise<string> {
  return (await openTestStack(file, folder.path)).up();
}

async function assertGroupResponds(group: string, body: string): Promise<void> {
  const request = ". /etc/ha-cluster/app.env; curl -sS http://$LISTEN_ADDRESS:$LISTEN_PORT/";
  for (const server of [1, 2, 3].map((number) => `test-${group}-dc${number}-1`))
    assert.equal((await lab.sshOrThrow(server, request)).trim(), body, server);
}

before(async () => {
  for (const group of ["api", "app"]) setGroup(group, responding({ word: "old" }));
  await up();
});

// The sample application would not start with the changed entry point.
after(() => removeLeftovers().finally(() => folder.remove()));

test("a group gets a release, entry point, threads and variables although an earlier group's release fails", async (t) => {
  setGroup("api", broken, { migrate: "true" });
  setGroup("app", SHOP, SHOP_KEYS);
  await withoutFailedRequests(t, () => assert.rejects(up, /no_such_module/).then(() => ""), TRAFFIC);
  await assertGroupResponds("api", "old");
  await assertGroupResponds("app", `one own ${INTERNAL_VIP}:3306`);
});

test("the next run retries the failed group, and can change ports together with variables", async (t) => {
  setGroup("api", responding({ word: "new" }));
  setGroup("app", SHOP, { ...SHOP_KEYS, port: 9000, threads: 24, environment: { MODE: "two", DATACENTER: "own" } });
  file.set("database.port", 3307);
  await withoutFailedRequests(t, up, TRAFFIC);
  await assertGroupResponds("api", "new");
  await assertGroupResponds("app", `two own ${INTERNAL_VIP}:3307`);
  assert.match(await lab.sshOrThrow("test-lb-dc1", "cat /etc/haproxy/haproxy.cfg"), /:9000 /);
  assert.equal(await lab.sshOrThrow("test-app-dc1-1", "cat /run/app-workers/total"), "48\n");
  assert.doesNotMatch(await up(), /\d+ (updated|created|deleted)/);
});
