import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { appShellIn } from "../harness/application.ts";
import { lab, runCliOrFail, VIPS } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { HOST } from "./browser.ts";
import { findImage } from "../../machines/harness/image.ts";
import { buildAptArchive, EXAMPLES_RELEASE } from "./downloads.ts";
import { exampleCluster, exampleStackFile, openExampleStack } from "./exampleStack.ts";
import { startPackageMirror } from "./packageMirror.ts";
import { WordPressBrowser, buildRelease, dumpStandaloneSite, SQL_IN_POST, writeWpConfig } from "./wordpress.ts";

const TITLE = "Published before the release";
const FAMILIES = ["ipv4", "ipv6"] as const;
const OLD_POSTS = Array.from({ length: 40 }, (_, index) => `Old post ${index}`);

/** Runs a query as the application does, through the internal VIP. */
function query(sql: string): Promise<string> {
  return appShellIn(
    "dc1",
    "wordpress",
  )(
    `MYSQL_PWD=$DATABASE_PASSWORD mariadb --default-character-set=utf8mb4 -h $DATABASE_HOST -u $DATABASE_USER -Ne "${sql}" $DATABASE_NAME`,
  );
}

// This test omits shared storage so that it can run on containers. NFS requires QEMU virtual machines in the lab, and
// those are too slow to serve WordPress during a deployment.
describe("a WordPress site with MyISAM tables moves onto docs/examples/Pulumi.wordpress.yaml", () => {
  const folder = temporaryFolder();
  const caFile = join(folder.path, "ca.pem");
  const browser = (family: (typeof FAMILIES)[number]): WordPressBrowser =>
    new WordPressBrowser(lab, { vip: VIPS.www[family], caFile, cookieFile: join(folder.path, `cookies-${family}`) });
  const posts = ["Hello world!", ...OLD_POSTS];
  const editor = browser("ipv4");
  let mirror: { close: () => void } | undefined;
  let stack: Stack;
  let release: string;
  let dump: string;

  /** Asserts that the X-Release header is `version`, in enough responses to cover both application servers. */
  async function assertServesRelease(version: number): Promise<void> {
    for (let request = 0; request < 4; request++)
      assert.match((await editor.request("/", "--head")).body, new RegExp(`^x-release: ${version}\\b`, "im"));
  }

  before(async () => {
    writeFileSync(caFile, CERTIFICATE);
    release = await buildRelease(folder.path);
    dump = await dumpStandaloneSite(folder.path, OLD_POSTS);
    await removeLeftovers();
    mirror = await startPackageMirror(await buildAptArchive(["php-gd"], findImage(EXAMPLES_RELEASE)));
    const file = exampleStackFile("wordpress")
      .delete("storage")
      .delete("services.wordpress.healthCheck")
      .delete("appServers.wordpress.shared")
      .set("appServers.wordpress.writable", ["wp-content/uploads"])
      .set("appServers.wordpress.disposable", ["wp-content/uploads"])
      .set("appServers.wordpress.jobs.cron.schedule", "* * * * *");
    stack = await openExampleStack(file, folder.path);
    await stack.up();
    await editor.install();
  });
  after(async () => {
    mirror?.close();
    await removeLeftovers().finally(() => folder.remove());
  });

  test("`import` replaces the fresh installation with the dump, and every post is unchanged", async (t) => {
    t.diagnostic(await runCliOrFail("import", stack, dump, "--replace", "--yes"));
    // WordPress fails its health check while the import locks it out of the database.
    const homePage = () => browser("ipv4").request("/");
    await until("the site to be back in rotation", homePage, ({ status }) => status === 200, { seconds: 15 });
    assert.deepEqual(await browser("ipv4").postTitles(), posts.toSorted());
    assert.equal(await query("SELECT DISTINCT post_content FROM wp_posts WHERE post_title LIKE 'Old %'"), SQL_IN_POST);
  });

  for (const family of FAMILIES) {
    test(`over HTTPS on ${family}, an editor logs in, saves the permalink settings and publishes a post`, async () => {
      const author = browser(family);
      await author.logIn();
      await author.savePermalinks(`/${family}/%postname%/`);
      const title = `New post over ${family}`;
      const path = await author.publish(title);

      assert.equal(path, `/${family}/new-post-over-${family}/`);
      assert.ok((await author.page(path)).includes(title));
    });
  }

  test("WordPress's loopback request succeeds", async () => {
    // The lab has no DNS.
    for (const name of ["test-wordpress-dc1-1", "test-wordpress-dc2-1"])
      await lab.sshOrThrow(name, `echo '${VIPS.www.ipv4} ${HOST}' >>/etc/hosts`);
    const { status, description } = await editor.testLoopbackRequests();
    assert.equal(status, "good", description);
  });

  test("/healthz now answers 404, and all application servers stay in rotation", async () => {
    assert.equal((await browser("ipv4").request("/healthz")).status, 404);
    const showStat = "/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat'";
    for (const name of exampleCluster.loadBalancers) {
      await until(
        `${name} to report both application servers as UP with status 404`,
        () => lab.sshOrThrow(name, showStat),
        (csv) => csv.match(/-wordpress-.*,UP,.*,L7OK,404,/g)?.length === 2,
      );
    }
    await new Verifier(stack).waitUntilClean();
  });

  test("phpSettings sets the upload limit, and php-gd creates thumbnails", async () => {
    assert.match(await editor.page("/wp-admin/media-new.php"), /Maximum upload file size: 100 MB/);
    const { sizes } = await editor.upload(join(release, "wp-includes/images/wpicons.png"));
    assert.ok(sizes.includes("thumbnail"), sizes.join());
  });

  test("a new release fails no request, and keeps the editor logged in", async (t) => {
    const postPath = await editor.publish(TITLE);
    await assertServesRelease(1);
    writeWpConfig(release, 2);
    const targets = [VIPS.www.ipv4, `[${VIPS.www.ipv6}]`].map((vip) => ({
      url: `https://${vip}${postPath}`,
      host: HOST,
      servername: HOST,
      caFile,
      contains: TITLE,
    }));
    await withoutFailedRequests(t, () => stack.up(), { of: exampleCluster, targets, perSecond: 1 });
    await assertServesRelease(2);
    await editor.page("/wp-admin/profile.php");
  });

  test("the wp-cron job publishes a scheduled post", async () => {
    const isPublished = async () => (await editor.postTitles()).includes("Scheduled post");
    await editor.publish("Scheduled post", new Date(Date.now() + 75_000));
    assert.equal(await isPublished(), false);
    await until("the post to be published", isPublished, Boolean, { seconds: 240, intervalMs: 5000 });
  });
});
