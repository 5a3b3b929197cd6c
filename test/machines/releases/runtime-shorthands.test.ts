import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { buildAptArchive } from "../../cloud/examples/downloads.ts";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { NODE_MIRROR, serveNodeMirror } from "../harness/nodeMirror.ts";
import { Site } from "../harness/site.ts";

const PAGES = {
  "index.html": "home",
  "about/index.html": "about",
  "blog.html": "blog",
  "blog/first.html": "first",
  "script.php": "<?php echo 1;",
  ".env": "secret",
  ".well-known/security.txt": "contact",
};

const NODE_KEYS = { runtime: "node", nodeMirror: NODE_MIRROR };

let site: Site;
let app: AppUnderTest;

const requestWithStatus = (path: string): Promise<string> => app.request(path, "-w ' %{http_code}'");

before(async () => {
  const archive = await buildAptArchive(["nodejs", "npm"]);
  site = Site.open();
  app = await AppUnderTest.boot(site, "python", archive);
  await serveNodeMirror(app.machine);
  app.stack = DEFAULT_HEALTH_CHECK;
});
after(() => site.close());

test("`runtime: static` serves pages, folders and the site's 404 page, but no dotfiles", async () => {
  assertDone(await app.deploy({ runtime: "static" }, { ...PAGES, "404.html": "missing" }));
  const expected = {
    "/": "home 200",
    "/about/": "about 200",
    "/blog": "blog 200",
    "/blog/first": "first 200",
    "/script.php": "<?php echo 1; 200",
    "/.well-known/security.txt": "contact 200",
    "/.env": "missing 404",
    "/about/../.env": "missing 404",
    "/blog/": "missing 404",
    "/other": "missing 404",
  };
  for (const [path, response] of Object.entries(expected)) assert.equal(await requestWithStatus(path), response, path);
  assert.match(await app.request("/about?a=1", "-I"), /^location: \/about\/\?a=1\r$/im);
  assert.match(await app.request("/", "-I"), /^cache-control: no-cache/im);
  assert.doesNotMatch(await app.request("/.well-known/security.txt", "-I"), /cache-control/i);
});

test("a site publishes neither private files nor what its .htaccess files deny", async () => {
  const hidden = ["dump.sql", "a/DB.SQL.gz", "error_log", "app.log.1", "a/app.sqlite-wal", "package.json", "yarn.lock"];
  const denied = ['sta"ff $1/index.html', 'sta"ff $1/a/photo.png', "draft.html"];
  const files = {
    ...PAGES,
    ...Object.fromEntries([...hidden, ...denied, "a/catalog.json"].map((path) => [path, "content"])),
    'sta"ff $1/.htaccess': "AuthType Basic\nRequire valid-user",
    ".htaccess": "<Files draft.html>\nRequire all denied\n</Files>",
  };
  assertDone(await app.deploy({ runtime: "static" }, files));
  for (const path of [...hidden, ...denied, 'sta"ff $1/', "draft", "a//../dump.sql"])
    assert.match(await requestWithStatus(`/${encodeURI(path)}`), / 404$/, path);
  assert.equal(await requestWithStatus("/a/catalog.json"), "content 200");
  assertDone(await app.deploy({ runtime: "static" }, { ...PAGES, 'sta"ff $1/.htaccess': "" }));
  assert.match(await requestWithStatus(encodeURI(`/${denied[1]!}`)), / 404$/);
});

test("a site's files get their usual types, in UTF-8 unless a page has another encoding", async () => {
  const types = {
    "about/index.html": "text/html; charset=utf-8",
    "llms.txt": "text/plain; charset=utf-8",
    "intro.md": "text/markdown; charset=utf-8",
    ".well-known/apple-app-site-association": "application/json; charset=utf-8",
    "font.ttf": "font/ttf",
  };
  const files = { ...Object.fromEntries(Object.keys(types).map((path) => [path, "Grüße"])), ...PAGES };
  const readType = (path: string): Promise<string> => app.request(`/${path}`, "-o /dev/null -w %{content_type}");
  assertDone(await app.deploy({ runtime: "static" }, files));
  for (const [path, type] of Object.entries(types)) assert.equal(await readType(path), type);
  assert.doesNotMatch(await app.machine.output("journalctl -u app -o cat"), /\[warn\]/);
  await app.machine.output("printf 'Gr\\374\\337e' >/srv/app/current/old.html; systemctl restart app");
  assert.equal(
    await until("the site", () => readType("old.html").catch(() => ""), Boolean, { seconds: 60 }),
    "text/html",
  );
});

test("a site without index.html is rolled back", async () => {
  const { stderr } = await app.deploy({ runtime: "static" }, { "dist/index.html": "elsewhere" });
  assert.match(stderr, /has no \.\/index\.html\. Set appServers\.<name>\.documentRoot.*restored and applied/s);
  assert.equal(await app.request(), "home");
});

test("a site's deleted page disappears with the release, and its deleted script stays", async () => {
  const [keys, home] = [{ runtime: "static", documentRoot: "dist" }, { "dist/index.html": "home" }];
  assertDone(await app.deploy(keys, { ...home, "dist/offer.html": "offer", "dist/app-1.js": "script" }));
  assertDone(await app.deploy(keys, home));
  assert.match(await requestWithStatus("/offer.html"), / 404$/);
  assert.equal(await requestWithStatus("/app-1.js"), "script 200");
});

test("a prebuilt site keeps only its old scripts for a day, and a missing one is never answered with HTML", async () => {
  const shell = { "index.html": "home", "200.html": "shell" };
  assertDone(await app.deploy({ runtime: "static" }, { ...shell, "assets/app-1.js": "script", "offer.pdf": "offer" }));
  assert.match(await requestWithStatus("/dist/app-1.js"), / 404$/, "a file of the release with another documentRoot");
  assertDone(await app.deploy({ runtime: "static" }, shell));
  assert.equal(await requestWithStatus("/assets/app-1.js"), "script 200");
  assert.match(await requestWithStatus("/offer.pdf"), / 404$/);
  await app.machine.output("sed -i 's/^[0-9]*/1/' /srv/app/current/.ha-cluster-assets; systemctl start app-assets");
  assert.match(await app.request("/assets/app-1.js", "-w '%{http_code} %{content_type}'"), /\n404 text\/plain/);
  assert.equal(await requestWithStatus("/users/ann.lee"), "shell 200");
  assert.equal(await app.request("/packages/vue.js", "-H 'Accept: text/html'"), "shell");
});

test("a built site publishes only its documentRoot, and 200.html answers unknown paths", async () => {
  const build = "mkdir dist && echo built | tee dist/index.html >dist/200.html";
  const files = { "package.json": JSON.stringify({ scripts: { build } }) };
  const keys = { runtime: "static", dependencies: "package.json", documentRoot: "dist", nodeMirror: NODE_MIRROR };
  assertDone(await app.deploy(keys, files));
  for (const path of ["/", "/orders/7"]) assert.equal(await requestWithStatus(path), "built\n 200");
  assert.match(await requestWithStatus("/package.json"), / 404$/);
});

test("`runtime: node` runs the build and start scripts of package.json", async () => {
  const files = {
    "package.json": JSON.stringify({ scripts: { build: "echo 42 >answer.json", start: "node main.js" } }),
    "main.js": `require("http").createServer((_, response) =>
      response.end(process.env.NODE_ENV + require("./answer.json"))).listen(process.env.PORT);`,
  };
  assertDone(await app.deploy(NODE_KEYS, files));
  assert.equal(await app.request(), "production42");
  await app.machine.output("systemctl stop app");
  assert.equal(await app.machine.output("systemctl show --value -p Result app"), "success");
  assert.doesNotMatch(await app.machine.output("journalctl -u app -o cat"), /npm (warn|err)/i);
});

test("a dependency's install script gets only the package manager's secrets, and `build` gets all", async () => {
  const secrets = { API_KEY: "hidden-key", MIRROR_LOGIN: "needed-1", NPM_CONFIG_OTP: "needed-2" };
  const search = "env; cat /proc/*/environ /etc/app-* /srv/app/*/note /srv/app/*/*/note ~/note";
  const files = {
    ".npmrc": "//npm.example.com/:_authToken=${MIRROR_LOGIN}",
    "library/package.json": JSON.stringify({ name: "library", scripts: { install: `(${search}) >found 2>&1; true` } }),
    "package.json": JSON.stringify({
      dependencies: { library: "file:library" },
      scripts: { build: "echo $API_KEY $DATABASE_PASSWORD | tee ~/note >note", start: "node main.js" },
    }),
    "main.js": 'require("http").createServer((_, response) => response.end()).listen(process.env.PORT);',
  };
  await app.machine.output("echo hidden-file | install -m 640 -g www-data /dev/stdin /etc/app-database-password");
  for (const version of ["1", "2"])
    assertDone(await app.deploy({ ...NODE_KEYS, secrets, environment: { MODE: "plain" } }, { ...files, version }));
  const found = await app.machine.output("tr '\\0' '\\n' </srv/app/current/node_modules/library/found");
  for (const line of ["MIRROR_LOGIN=needed-1", "NPM_CONFIG_OTP=needed-2", "MODE=plain"])
    assert.ok(found.includes(line), line);
  assert.doesNotMatch(found, /hidden-|a password of the tests/);
  assert.equal(await app.machine.output("cat /srv/app/current/note"), "hidden-key a password of the tests");
});
