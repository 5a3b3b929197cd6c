import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildAptArchive } from "../../cloud/examples/downloads";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../harness/appUnderTest";
import { assertDone } from "../harness/databases";
import { Site } from "../harness/site";

const PAGES = {
  "index.html": "home",
  "about/index.html": "about",
  "blog.html": "blog",
  "blog/first.html": "first",
  "script.php": "<?php echo 1;",
  ".env": "secret",
  ".well-known/security.txt": "contact",
};

let site: Site;
let app: AppUnderTest;

const requestWithStatus = (path: string): Promise<string> => app.request(path, "-w ' %{http_code}'");

before(async () => {
  const archive = await buildAptArchive(["nodejs", "npm"]);
  site = Site.open();
  app = await AppUnderTest.boot(site, "python", archive);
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

test("a built site publishes only its documentRoot, and 200.html answers unknown paths", async () => {
  const build = "mkdir dist && echo built | tee dist/index.html >dist/200.html";
  const files = { "package.json": JSON.stringify({ scripts: { build } }) };
  assertDone(await app.deploy({ runtime: "static", dependencies: "package.json", documentRoot: "dist" }, files));
  for (const path of ["/", "/orders/7", "/package.json"]) assert.equal(await requestWithStatus(path), "built\n 200");
});

test("`runtime: node` runs the build and start scripts of package.json", async () => {
  const files = {
    "package.json": JSON.stringify({ scripts: { build: "echo 42 >answer.json", start: "node main.js" } }),
    "main.js": `require("http").createServer((_, response) =>
      response.end(process.env.NODE_ENV + require("./answer.json"))).listen(process.env.PORT);`,
  };
  assertDone(await app.deploy({ runtime: "node" }, files));
  assert.equal(await app.request(), "production42");
  await app.machine.output("systemctl stop app");
  assert.equal(await app.machine.output("systemctl show --value -p Result app"), "success");
  assert.doesNotMatch(await app.machine.output("journalctl -u app -o cat"), /npm (warn|err)/i);
});
