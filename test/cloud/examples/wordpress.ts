import assert from "node:assert/strict";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { findImage } from "../../machines/harness/image.ts";
import { Site } from "../../machines/harness/site.ts";
import { Browser, HOST } from "./browser.ts";
import { buildCachedFolder, EXAMPLES_RELEASE, useAptOfImage } from "./downloads.ts";
import { EXAMPLES } from "./exampleStack.ts";

export const ADMIN = { name: "editor", password: "a password for the lab" };

/** Text in a post that an import must not mistake for SQL to adapt. */
export const SQL_IN_POST =
  "CREATE TABLE t (a int) ENGINE=MyISAM COLLATE=utf8mb4_0900_ai_ci; DEFINER=root@localhost ☕🙂";

const PACKAGES = [
  "wordpress",
  "wordpress-theme-twentytwentyfive",
  "php-getid3",
  "libjs-cropper",
  "libjs-lodash",
  "libjs-underscore",
];

/** Keeps WordPress from sending HTTP requests to other sites, such as update checks. */
const BLOCK_HTTP_REQUESTS = `$GLOBALS['wp_filter']['pre_http_request'][10][] =
    ['function' => fn ($response, $args, $url) => parse_url($url, PHP_URL_HOST) === '${HOST}'
        ? $response : new WP_Error('blocked', 'Blocked by the test'), 'accepted_args' => 3];`;

/** Writes the example's wp-config.php into a release. Every response then has `version` in its X-Release header. */
export function writeWpConfig(release: string, version: number): void {
  const example = readFileSync(join(EXAMPLES, "wordpress", "wp-config.php"), "utf8");
  const start = `<?php\n${BLOCK_HTTP_REQUESTS}\nheader('X-Release: ${version}');`;
  writeFileSync(join(release, "wp-config.php"), example.replace("<?php", start));
}

/** Copies Debian's WordPress into one self-contained folder, replaces wp-config.php, and returns the folder's path. */
export async function buildRelease(folder: string): Promise<string> {
  const packages = await buildCachedFolder(
    "wordpress",
    `${useAptOfImage(findImage(EXAMPLES_RELEASE))}
    apt-get download ${PACKAGES.join(" ")}
    for package in *.deb; do dpkg-deb -x "$package" .; done
    rm -r apt usr/share/wordpress/.htaccess`,
  );
  const release = join(folder, "wordpress");
  await execOrThrow("cp", ["-rL", join(packages, "usr/share/wordpress"), release]);
  writeWpConfig(release, 1);
  return release;
}

/** Installs WordPress on a standalone MariaDB with MyISAM tables, writes the posts, and returns the dump's path. */
export async function dumpStandaloneSite(folder: string, titles: readonly string[]): Promise<string> {
  chmodSync(folder, 0o755);
  writeFileSync(join(folder, "posts.json"), JSON.stringify({ titles, content: SQL_IN_POST }));
  writeFileSync(
    join(folder, "install.php"),
    `<?php
define('WP_INSTALLING', true);
define('WP_SITEURL', 'https://${HOST}');
$_SERVER['HTTP_HOST'] = '${HOST}';
function wp_new_blog_notification() {}
require '/mnt/wordpress/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
wp_install('Old site', '${ADMIN.name}', 'editor@example.com', true, '', '${ADMIN.password}');
$posts = json_decode(file_get_contents('/mnt/posts.json'));
foreach ($posts->titles as $title) {
    wp_insert_post(['post_title' => $title, 'post_content' => $posts->content, 'post_status' => 'publish']);
}
`,
  );
  const site = Site.open();
  try {
    const machine = await site.boot("db-old", ["internal"], ["mariadb"]);
    await machine.mount(folder, "/mnt");
    await machine.output(`set -e
      mariadb -e "SET GLOBAL default_storage_engine = MyISAM; CREATE DATABASE blog; GRANT ALL ON blog.* TO blog@localhost IDENTIFIED BY 'old'"
      DATABASE_HOST=localhost DATABASE_PORT=3306 DATABASE_NAME=blog DATABASE_USER=blog DATABASE_PASSWORD=old php /mnt/install.php
      mariadb-dump --databases blog --result-file=/mnt/blog.sql`);
    const engines = "SELECT DISTINCT engine FROM information_schema.tables WHERE table_schema = 'blog'";
    assert.equal(await machine.output(`mariadb -Ne "${engines}"`), "MyISAM");
  } finally {
    site.close();
  }
  await execOrThrow("gzip", [join(folder, "blog.sql")]);
  return join(folder, "blog.sql.gz");
}

const REST_NONCE_PATH = "/wp-admin/admin-ajax.php?action=rest-nonce";

export class WordPressBrowser extends Browser {
  private async waitForPage(path: string): Promise<void> {
    await until(
      `${path} to answer`,
      () => this.request(path),
      ({ status }) => status === 200,
      { seconds: 240, intervalMs: 5000 },
    );
  }

  async install(): Promise<void> {
    await this.waitForPage("/wp-admin/install.php");
    const fields = {
      weblog_title: "Example site",
      user_name: ADMIN.name,
      admin_password: ADMIN.password,
      admin_password2: ADMIN.password,
      admin_email: "editor@example.com",
    };
    assert.match(await this.submit("/wp-admin/install.php?step=2", fields, 200), /WordPress has been installed/);
    await this.waitForPage("/wp-login.php");
  }

  async logIn(): Promise<void> {
    await this.page("/wp-login.php");
    await this.submit("/wp-login.php", { log: ADMIN.name, pwd: ADMIN.password, testcookie: "1" }, 302);
  }

  async savePermalinks(structure: string): Promise<void> {
    const path = "/wp-admin/options-permalink.php";
    const nonce = /name="_wpnonce" value="(\w+)"/.exec(await this.page(path))![1]!;
    await this.submit(path, { _wpnonce: nonce, selection: "custom", permalink_structure: structure }, 302);
    // WordPress regenerates its rewrite rules when the browser follows the redirect.
    await this.page(`${path}?settings-updated=true`);
  }

  /**
   * Publishes through the REST API, as the block editor does. Returns the path of the post.
   *
   * @param date schedules the post, if it is more than a minute ahead
   */
  async publish(title: string, date = new Date()): Promise<string> {
    const fields = {
      _wpnonce: await this.page(REST_NONCE_PATH),
      title,
      status: "publish",
      date_gmt: date.toISOString(),
    };
    const post = await this.submit("/wp-json/wp/v2/posts", fields, 201);
    return new URL((JSON.parse(post) as { link: string }).link).pathname;
  }

  /** Adds a file to the media library. Returns its URL path, and the names of the generated image sizes. */
  async upload(file: string): Promise<{ path: string; sizes: string[] }> {
    const form = ["--form", `_wpnonce=${await this.page(REST_NONCE_PATH)}`, "--form", `file=@${file}`];
    const { status, body } = await this.request("/wp-json/wp/v2/media", ...form);
    assert.equal(status, 201, body);
    const media = JSON.parse(body) as { source_url: string; media_details: { sizes?: object } };
    return { path: new URL(media.source_url).pathname, sizes: Object.keys(media.media_details.sizes ?? {}) };
  }

  /** Runs the loopback test of Tools > Site Health. */
  async testLoopbackRequests(): Promise<{ status: string; description: string }> {
    const nonce = await this.page(REST_NONCE_PATH);
    const result = await this.page(`/wp-json/wp-site-health/v1/tests/loopback-requests?_wpnonce=${nonce}`);
    return JSON.parse(result) as { status: string; description: string };
  }

  async postTitles(): Promise<string[]> {
    const posts = await this.page("/?rest_route=/wp/v2/posts&per_page=100&_fields=title");
    return (JSON.parse(posts) as { title: { rendered: string } }[]).map(({ title }) => title.rendered).sort();
  }
}
