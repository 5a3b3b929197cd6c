import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { php } from "../../../core/tiers/app/php/php.ts";
import { allowSampleApp, type App, APP_GROUP, bootApp, pushApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

const NODE: App = { ...APP_GROUP[0], runtime: "php", capacity: php.capacity };
const HTTPS = "-H 'X-Forwarded-Proto: https'";
const RELEASE = "/srv/app/releases/probe";

const PROBE = `<?php
if (isset($_GET["stream"])) {
    echo "first";
    ob_flush();
    flush();
    sleep(5);
}
if (isset($_GET["deferred"])) {
    fastcgi_finish_request();
    for ($step = 0; $step < 60; $step++) usleep(100000);
    syslog(LOG_INFO, "deferred work done");
}
echo json_encode($_SERVER + ini_get_all(null, false) + [
    "body" => strlen(file_get_contents("php://input")),
    "upload" => $_FILES["file"]["size"] ?? 0,
]);`;

let site: Site;
let app: Machine;

const curl = (path: string, options = "") =>
  app.output(
    `curl -s --max-time 20 --connect-to ::${NODE.internal}:${NODE.port} ${options} 'http://example.com${path}' || :`,
  );

async function assertProbe(path: string, options: string, expected: Record<string, unknown>): Promise<void> {
  const values = JSON.parse(await curl(path, options)) as Record<string, unknown>;
  assert.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, values[name]])), expected);
}

before(async () => {
  site = Site.open();
  app = await bootApp(site, "app1", NODE);
  await allowSampleApp(app);
  assertDone(await pushApp(app, NODE));
  const install = `mkdir -p ${RELEASE}/web/library.php && cd ${RELEASE}/web && cat >index.php &&
    touch .env library.php/.env && truncate -s 20000000 /root/upload && /opt/ha-cluster/switch-release.sh probe`;
  assertDone(await app.run(install, PROBE));
});
after(() => site.close());

test("the scheme and port are those that the client used", async () => {
  await assertProbe("/", "", { REQUEST_SCHEME: "http", SERVER_PORT: "80", HTTPS: undefined });
  for (const path of ["/", "/index.php", "/some/route"])
    await assertProbe(path, HTTPS, { REQUEST_SCHEME: "https", SERVER_PORT: "443", HTTPS: "on" });
  await assertProbe("/", `${HTTPS} -H 'Host: example.com:8443'`, { REQUEST_SCHEME: "https", SERVER_PORT: "8443" });
});

test("a 20 MB upload and a chunked body arrive in full", async () => {
  await assertProbe("/", "-F file=@/root/upload", { upload: 20_000_000 });
  await assertProbe("/dav/file", "-T - </root/upload", { body: 20_000_000 });
});

test("flushed output reaches the client while the script runs", async () => {
  assert.equal(await curl("/?stream", "--max-time 3"), "first");
});

test("dotfiles are hidden, but PATH_INFO may name one", async () => {
  await assertProbe("/index.php/a%20b/.file", "", { SCRIPT_NAME: "/index.php", PATH_INFO: "/a b/.file" });
  for (const path of ["/.env", "/library.php/.env", "/index.php/../.env"])
    assert.match(await curl(path, "-I --path-as-is"), /^HTTP\/1.1 404/, path);
});

test("a rewrite to the front controller keeps the scheme and a chunked body", async () => {
  await app.output(`printf 'RewriteEngine On\\nRewriteRule ^old index.php [L]\\n' >${RELEASE}/web/.htaccess`);
  await assertProbe("/old", `${HTTPS} -T - </root/upload`, {
    SERVER_PORT: "443",
    REDIRECT_URL: "/old",
    body: 20_000_000,
  });
});

test("ordinary .htaccess files work, and neither source files nor protected paths are served", async () => {
  await app.output(`set -e; cp -a ${RELEASE} /srv/app/releases/rules; cd /srv/app/releases/rules/web
mkdir private .git .well-known; touch view.phtml tool.phar private/a.txt private/a.php .git/config .git/a.php .well-known/a.txt
echo 'Require all denied' >private/.htaccess
cat >.htaccess <<'END'
IndexIgnore *
RewriteEngine On
RewriteRule ^admin/ - [F]
RewriteCond %{HTTPS} off
RewriteRule ^secure https://%{HTTP_HOST}%{REQUEST_URI} [R=301,L]
END
/opt/ha-cluster/switch-release.sh rules`);
  const ask = (path: string, options = HTTPS) =>
    curl(path, `${options} -H X-Forwarded-For:192.0.2.7 --path-as-is -o /dev/null -w '%{http_code} %{redirect_url}'`);
  const pathsByResult = {
    200: [
      "/secure",
      "/wiki/.NET",
      "/.NET",
      "/wiki/a%2Fb",
      "/index.php/a%2Fb",
      "/.well-known/a.txt",
      "/no/such.png",
      "/private%252Fa.txt",
    ],
    403: [
      "/view.phtml",
      "/tool.phar",
      "/private/a.txt",
      "/private%2Fa.txt",
      "/%2Fprivate%2fa.php",
      "/admin%2Fusers",
      "/x%2F..%2Fprivate/a.txt",
    ],
    404: [
      "/.htaccess",
      "/.git/config",
      "/.git%2Fconfig",
      "/.git/a.php/x",
      "/x%2F..%2F.env",
      "/%2eenv",
      "/private%252Fa.php",
    ],
    "301 https://example.com/.well-known/": ["/.well-known"],
  };
  const wrong = [];
  for (const [expected, paths] of Object.entries(pathsByResult))
    for (const path of paths) {
      const result = await ask(path);
      if (result !== expected) wrong.push(`${path}: ${result} instead of ${expected}`);
    }
  assert.deepEqual(wrong, []);
  assert.equal(await ask("/secure", "-H X-Forwarded-Proto:http"), "301 https://example.com/secure");
});

test("a release waits for the work that a script does after its response", async () => {
  await curl("/?deferred");
  await app.output("/opt/ha-cluster/switch-release.sh probe");
  assert.match(await app.output("journalctl -o cat"), /deferred work done/);
});

test("phpSettings reach requests and workers, but the memory limit applies only to requests", async () => {
  const verbatim = { user_agent: `a;b "c" 'd' $e \${ \\`, "session.cookie_samesite": "None", memory_limit: "200M" };
  const worker = `php -r 'echo "limits ", ini_get("precision"), " ", ini_get("memory_limit"), PHP_EOL; sleep(600);'`;
  for (const precision of [10, 11]) {
    const phpSettings = {
      ...verbatim,
      precision,
      upload_max_filesize: "2G",
      error_reporting: "(E_ERROR | E_PARSE | 8192) & ~8192",
      allow_url_fopen: false,
      "session.name": "in${DATACENTER}",
    };
    assertDone(await pushApp(app, { ...NODE, phpSettings, workers: [["queue", worker]] }));
    await assertProbe("/", "", {
      ...verbatim,
      precision: String(precision),
      post_max_size: "2056M",
      error_reporting: "5",
      allow_url_fopen: "",
      "session.name": `in${NODE.datacenter}`,
    });
    const readLog = () => app.output("journalctl -o cat -u app-worker-queue");
    await until("the worker to log its settings", readLog, (log) => log.includes(`limits ${precision} -1`));
  }
});

test("an unknown directive is refused, and removing phpSettings restores the defaults", async () => {
  const refused = await pushApp(app, { ...NODE, phpSettings: { upload_max_size: "1M" } });
  assert.match(refused.stderr, /phpSettings.upload_max_size: unknown directive/);
  await assertProbe("/", "", { upload_max_filesize: "2G" });
  assertDone(await pushApp(app, NODE));
  await assertProbe("/", "", { upload_max_filesize: "64M", post_max_size: "72M", memory_limit: "128M" });
});
