import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { php } from "../../core/tiers/app/php/php.ts";
import { FPM_SOCKET_PATH } from "../../core/tiers/app/php/scriptGuard.ts";
import { allowSampleApp, type App, APP_GROUP, bootApp, pushApp } from "./harness/apps.ts";
import { assertDone } from "./harness/databases.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";
import { writeFiles } from "./serving/harness/servingCluster.ts";

const NODE: App = { ...APP_GROUP[0], runtime: "php", capacity: php.capacity, writable: ["storage", "uploads"] };
const RELEASE = "/srv/app/releases/shop";
const SCRIPT = '<?php echo "ran"; // source';

const inFiles = (line: string): string => `<FilesMatch "\\.php$">\n  ${line}\n</FilesMatch>`;

/** How shared hosts select a PHP version. */
const SELECTIONS = [
  "",
  inFiles("SetHandler application/x-lsphp83"),
  inFiles('SetHandler "proxy:unix:/run/php/php7.4-fpm.sock|fcgi://localhost"'),
  `<If "%{REQUEST_FILENAME} =~ /\\.php$/">\n  SetHandler php8-script\n</If>`,
  "AddHandler application/x-httpd-ea-php81 .php .php8 .phtml",
  "RemoveHandler .php\nAddType x-mapp-php5 .php",
  "RewriteEngine On\nRewriteRule \\.php$ - [H=application/x-httpd-php74]",
];

/** How applications turn PHP off for an upload folder. */
const REFUSALS = [
  inFiles("SetHandler None"),
  "<Files *>\n  SetHandler Drupal_Security_Do_Not_Remove_See_SA_2013_003\n</Files>",
  "SetHandler default-handler",
  "SetHandler None",
  "RemoveHandler .php .phtml\nRemoveType .php .phtml",
  "AddHandler cgi-script .php .pl\nOptions -ExecCGI",
  "AddType text/plain .php",
  "<IfModule mod_php.c>\n  php_flag engine off\n</IfModule>",
  inFiles("SetHandler application/x-httpd-php-source"),
  "RewriteEngine On\nRewriteRule \\.php - [H=default-handler]",
];

const SOURCE_FILES = ["db.inc", "a.PHP", "a.phtml", "a.php5", "a.php.bak", "a.php~", "a.php.txt", "a.inc.old"];

/** How a .htaccess file that an attacker has uploaded could make a file run. */
const UPLOADED_HANDLERS = [
  ...SELECTIONS,
  "AddType application/x-httpd-php .png .html\nAddHandler lua-script .lua",
  "ForceType lua-script",
  "<Files *>\n  LuaHookFixups a.lua handle\n  SetHandler lua-script\n</Files>",
  "Options +Includes\nSetOutputFilter INCLUDES",
  "RewriteEngine On\nRewriteRule lua - [H=lua-script]",
  "RewriteEngine On\nRewriteRule lua - [T=lua-script]",
];
const LUA = 'function handle(r) r:puts("ran") return 0 end <!--#echo var="DATE_GMT" -->';

const PRIVATE_FILES = ["dump.sql", "db/Shop.SQL.gz", "error_log", "a.log.1", "a.sqlite", "composer.lock", "auth.json"];

let site: Site;
let app: Machine;

/** Returns each path with the body of its 200 response, or else with its status. */
async function request(paths: string[], options = ""): Promise<Record<string, string>> {
  const urls = paths.map((path) => `'http://${NODE.internal}:${NODE.port}${path}'`);
  const output = await app.output(
    `curl -s -m 60 -H X-Forwarded-For:192.0.2.7 -w '|%{http_code}|' ${options} ${urls.join(" ")}`,
  );
  return Object.fromEntries(
    [...output.matchAll(/(.*?)\|(\d+)\|/gs)].map(([, body, status], index) => [
      paths[index]!,
      status === "200" ? body! : status!,
    ]),
  );
}

async function assertResponses(htaccess: string, expected: Record<string, string>): Promise<void> {
  assertDone(await app.run(`cat >${RELEASE}/.htaccess`, htaccess));
  assert.deepEqual({ htaccess, ...(await request(Object.keys(expected))) }, { htaccess, ...expected });
}

const expectAll = (paths: string[], result: string): Record<string, string> =>
  Object.fromEntries(paths.map((path) => [path, result]));

before(async () => {
  site = Site.open();
  site.image ??= "debian-13";
  app = await bootApp(site, "app1", NODE);
  await allowSampleApp(app);
  assertDone(await pushApp(app, NODE));
  await writeFiles(app, RELEASE, {
    ...expectAll(["index.php", "config.php", "lib/index.php", "config.old", "page.html", "a.php.jpg"], SCRIPT),
    ...expectAll(SOURCE_FILES, `\n${SCRIPT}`),
    ...expectAll(["mode.php.js", "acme.inc.pdf", "notes.txt", "lib.inc/notes.txt"], "file"),
    "lib/.htaccess":
      "<Files *.svg>\n  SetHandler None\n</Files>\n<IfModule mod_php.c>\n  php_flag engine on\n</IfModule>",
    ...expectAll([...PRIVATE_FILES, "lang/auth.json", "a.md", "a.js.map", "apple-app-site-association"], "file"),
    "backup.txt": "/*M!999999\\- enable the sandbox mode */\n-- MariaDB dump 10.19",
    "store.bin": "SQLite format 3",
    "latin.html": '<meta charset="ISO-8859-1">',
    "views/.htaccess": "<IfModule mod_negotiation.c>\n  Options +MultiViews\n</IfModule>",
    ...expectAll(["views/about.php", "views/feed.xml.php"], SCRIPT.replace("ran", "view")),
    "views/db.sql": "file",
    "ssi/.htaccess": "Options +Includes\nAddOutputFilter INCLUDES .shtml",
    "ssi/a.shtml": '<!--#include virtual="/notes.txt" -->',
    "template.php": '<?php include "storage/views/a.php";',
    ...expectAll(["storage/views/a.php", "uploads/2027/a.php", "uploads/2027/index.php"], SCRIPT),
    "storage/app/public/a.php": SCRIPT,
    ...expectAll(["uploads/2027/a.png", "uploads/2027/a.html", "storage/app/public/a.png"], "file"),
    "uploads/2027/a.lua": LUA,
    "uploads/.user.ini": `auto_prepend_file = ${RELEASE}/uploads/2027/a.php`,
    "address.php": '<?php echo $_SERVER["REMOTE_ADDR"];',
    ...Object.fromEntries(
      REFUSALS.flatMap((htaccess, index) => [
        [`up${index}/.htaccess`, htaccess],
        [`up${index}/2027/index.php`, SCRIPT.replace("ran", "uploaded")],
        [`up${index}/2027/a.png`, "file"],
      ]),
    ),
  });
  await app.output(`set -e; cd ${RELEASE}; printf 'caf\\351' >latin.txt
ln -s ../storage/app/public lib/media; ln -s /srv/app/current/lib "old lib"; ln -s . fr; ln -s .. uploads/site
/opt/ha-cluster/switch-release.sh shop`);
});
after(() => site.close());

test("a site runs with the handler of its old host", async () => {
  for (const htaccess of SELECTIONS)
    await assertResponses(htaccess, {
      ...expectAll(
        ["/", "/config.php", "/config.php/a.css", "/lib/index.php", "/route", "/acme.inc", "/no.png"],
        "ran",
      ),
      "/notes.txt": "file",
    });
});

test("a folder that turns PHP off neither runs nor reveals a script, and still serves files", async () => {
  const inFolders = (name: string): string[] => REFUSALS.map((_, index) => `/up${index}/2027/${name}`);
  for (const htaccess of SELECTIONS) {
    await assertResponses(htaccess, {
      ...expectAll([...inFolders("index.php"), ...inFolders("index.php/a")], "403"),
      ...expectAll(inFolders("a.png"), "file"),
    });
    // Apache may pass a folder without an index to the front controller.
    for (const result of Object.values(await request(inFolders("")))) assert.match(result, /^(403|ran)$/);
  }
});

test("an unknown handler for the whole site reveals no source", async () => {
  for (const htaccess of [inFiles("SetHandler unknown"), "RewriteEngine On\nRewriteRule ^ - [H=unknown]"])
    await assertResponses(htaccess, expectAll(["/", "/config.php"], "403"));
});

test("includes and backups are refused, even if .htaccess grants access", async () => {
  await assertResponses("<Files *>\n  Require all granted\n</Files>", {
    ...expectAll([...SOURCE_FILES.map((name) => `/${name}`), "/config.old"], "403"),
    ...expectAll(["/mode.php.js", "/acme.inc.pdf", "/lib.inc/notes.txt"], "file"),
  });
});

test("a handler for .html runs such pages, but none runs an image with .php in its name", async () => {
  await assertResponses("AddHandler application/x-httpd-php .php .html", { "/page.html": "ran", "/a.php.jpg": "403" });
  await assertResponses("AddType application/x-httpd-php .html", { "/page.html": "ran" });
});

test("REMOTE_ADDR is the client's, also if that is private", async () => {
  for (const address of ["10.1.2.3", "192.168.0.9", "fd00::7", "192.0.2.7"])
    for (const scheme of ["http", "https"])
      assert.deepEqual(await request(["/address.php"], `-H X-Real-IP:${address} -H X-Forwarded-Proto:${scheme}`), {
        "/address.php": address,
      });
});

test("no path runs a script in a writable folder, but the application can include one", async () => {
  const media = ["/lib/media", "/old%20lib/media", "/fr/lib/media", "/fr/fr/fr/lib/media"];
  await assertResponses("AddHandler application/x-httpd-php .html", {
    ...expectAll(["/uploads/2027/a.php", "/uploads/2027/a.php/b.png", "/uploads/2027/a.html"], "403"),
    ...expectAll(["/uploads/2027/", "/uploads/site/config.php", ...media.map((path) => `${path}/a.php`)], "403"),
    ...expectAll(["/uploads/2027/a.png", ...media.map((path) => `${path}/a.png`)], "file"),
    ...expectAll(["/template.php", "/fr/config.php", "/old%20lib/index.php", "/uploads/missing.png"], "ran"),
  });
});

test("a writable folder's .htaccess selects no handler, but can still protect files", async () => {
  const assertWith = async (htaccess: string, expected: Record<string, string>): Promise<void> => {
    assertDone(await app.run(`cat >${RELEASE}/uploads/2027/.htaccess`, htaccess));
    const paths = Object.keys(expected).map((name) => `/uploads/2027/${name}`);
    assert.deepEqual([htaccess, ...Object.values(await request(paths))], [htaccess, ...Object.values(expected)]);
  };
  await assertResponses("", { "/": "ran" });
  for (const htaccess of UPLOADED_HANDLERS)
    await assertWith(htaccess, { "a.php": "403", "a.png": "file", "a.lua": LUA });
  const script = `${RELEASE}/uploads/2027/a.php`;
  await assertWith(`SetEnvIf Host . PHP_ADMIN_VALUE=auto_append_file=${script}`, { missing: "ran" });
  await assertWith(`RewriteEngine On\nRewriteRule png unix:${FPM_SOCKET_PATH}|fcgi://php${script} [P]`, {
    "a.png": "403",
  });
  await assertWith("<Files *.png>\n  Require all denied\n</Files>", { "a.png": "403", "a.html": "file" });
  await assertWith("Order deny,allow\nDeny from all", { "a.png": "403" });
  await assertWith("RewriteEngine On\nRewriteRule png /config.php [L]", { "a.png": "ran" });
});

test("a document root that is the whole release keeps its dumps, logs, databases and manifests private", async () => {
  await assertResponses("AcceptPathInfo On", {
    ...expectAll([...PRIVATE_FILES.map((name) => `/${name}`), "/dump.sql/a.png", "/backup.txt", "/store.bin"], "403"),
    "/views/db": "404",
    "/lang/auth.json": "file",
    ...expectAll(["/export.sql", "/index.php/dump.sql"], "ran"),
  });
});

test("MultiViews and server-side includes work", async () => {
  await assertResponses("", {
    ...expectAll(["/views/about", "/views/about/team", "/views/feed.xml"], "view"),
    "/ssi/a.shtml": "file",
  });
});

test("files have the usual types, and text is UTF-8 unless it shows otherwise", async () => {
  const expected = {
    "/notes.txt": "text/plain; charset=utf-8",
    "/a.md": "text/markdown; charset=utf-8",
    "/mode.php.js": "text/javascript; charset=utf-8",
    "/uploads/2027/a.html": "text/html; charset=utf-8",
    "/latin.html": "text/html",
    "/latin.txt": "text/plain",
    "/a.js.map": "application/json",
    "/apple-app-site-association": "application/json",
  };
  const responses = Object.entries(await request(Object.keys(expected), "--head"));
  const types = responses.map(([path, headers]) => [path, /^content-type: (.*)/im.exec(headers)?.[1]]);
  assert.deepEqual(Object.fromEntries(types), expected);
});

test("only a file's own time gets a 304, because a later one belongs to another release", async () => {
  const time = /^last-modified: (.*)/im.exec((await request(["/notes.txt"], "--head"))["/notes.txt"]!)![1]!;
  const since = (offset: number) =>
    request(["/notes.txt"], `-H 'If-Modified-Since: ${new Date(Date.parse(time) + offset).toUTCString()}'`);
  assert.deepEqual([await since(0), await since(1000)], [{ "/notes.txt": "304" }, { "/notes.txt": "file" }]);
});

test("a deployment names the .htaccess lines that Apache cannot apply", async () => {
  const inModule = (name: string, line: string): string => `<IfModule ${name}>\n  ${line}\n</IfModule>\n`;
  await writeFiles(app, "/srv/app/releases/legacy", {
    "index.php": SCRIPT,
    ".htaccess":
      inModule("mod_rewrite.c", "RewriteEngine On") +
      inModule("!mod_authz_core.c", "Unknown line") +
      inModule("mod_php.c", "php_value memory_limit 1G") +
      inModule("security2_module", "SecRuleEngine On"),
    "cgi/.htaccess": "Options +ExecCGI\nSSLRequireSSL\n<Files a>\n  Require all denied\n</Files>",
    "files/.htaccess": inModule("mod_php7.c", "php_flag engine off"),
  });
  const output = await app.output("/opt/ha-cluster/switch-release.sh legacy");
  assert.deepEqual(output.match(/(?<=^warning: ).*/gm), [
    ".htaccess: php_value and php_flag have no effect; move them to phpSettings or .user.ini.",
    ".htaccess: <IfModule> is skipped, because Apache has no mod_security2.",
    "cgi/.htaccess: ExecCGI has no effect, because Apache runs no CGI scripts.",
    "cgi/.htaccess: Apache answers 500, because it has no directive SSLRequireSSL.",
  ]);
});

test("a writable document root runs only the scripts that came with the release", async () => {
  assertDone(await pushApp(app, { ...NODE, writable: ["public"] }));
  const release = "/srv/app/releases/open";
  await writeFiles(app, release, expectAll(["public/index.php", "public/café/a.php", "tools/a.php"], SCRIPT));
  await app.output(`set -e; cd ${release}/public; ln -s ../tools; /opt/ha-cluster/switch-release.sh open
mkdir new; for folder in . new café; do cp index.php "$folder/b.php"; done`);
  const expected = {
    ...expectAll(["/", "/caf%C3%A9/a.php", "/tools/a.php"], "ran"),
    ...expectAll(["/b.php", "/new/b.php", "/caf%C3%A9/b.php"], "403"),
  };
  assert.deepEqual(await request(Object.keys(expected)), expected);
});
