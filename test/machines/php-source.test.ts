import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { php } from "../../core/tiers/app/php/php";
import { allowSampleApp, type App, APP_GROUP, bootApp, pushApp } from "./harness/apps";
import { assertDone } from "./harness/databases";
import type { Machine } from "./harness/machine";
import { Site } from "./harness/site";
import { writeFiles } from "./serving/harness/servingCluster";

const NODE: App = { ...APP_GROUP[0], runtime: "php", capacity: php.capacity };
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
    "address.php": '<?php echo $_SERVER["REMOTE_ADDR"];',
    ...Object.fromEntries(
      REFUSALS.flatMap((htaccess, index) => [
        [`up${index}/.htaccess`, htaccess],
        [`up${index}/2027/index.php`, SCRIPT.replace("ran", "uploaded")],
        [`up${index}/2027/a.png`, "file"],
      ]),
    ),
  });
  await app.output("/opt/ha-cluster/switch-release.sh shop");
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
