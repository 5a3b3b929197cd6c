import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { AppUnderTest } from "./harness/appUnderTest.ts";
import { assertDone } from "./harness/databases.ts";
import { Site } from "./harness/site.ts";

/** Returns the contents of the requested file. A POST creates the file first. */
const FILES = {
  "mysite/wsgi.py": `def application(environ, start):
    start("200 OK", [])
    try:
        with open("." + environ["PATH_INFO"], "a+b" if environ["REQUEST_METHOD"] == "POST" else "rb") as file:
            return [file.read()]
    except OSError as error:
        return [error.strerror.encode()]
`,
};
const KEYS = {
  wsgi: "mysite.wsgi",
  build:
    'test -w /run/app-build -a ~ = /run/app-build && mkdir out && echo "$(id -un) ${GREETING} 100% $PWD" >out/built',
  environment: { GREETING: "it's" },
};

let site: Site;
let app: AppUnderTest;

before(async () => {
  site = Site.open();
  app = await AppUnderTest.boot(site, "python");
});
after(() => site.close());

test("the build runs once, at the release's final path, with the application's user and environment", async () => {
  assertDone(await app.deploy(KEYS, FILES));
  assert.match(await app.request("/out/built"), /^www-data it's 100% \/srv\/app\/releases\/shop-\w+$/);
  assert.equal(await app.request("/out/built", "-X POST"), "Permission denied");
  assert.match(assertDone(await app.deploy(KEYS, FILES)).stdout, /nothing to change/);
});

test("`writable` creates its folders without a restart, and the rest of the release stays read-only", async () => {
  const pid = await app.readMainPid();
  assertDone(await app.deploy({ ...KEYS, writable: ["./var/cache/"] }, FILES));
  assert.equal(await app.request("/var/cache/new", "-X POST"), "");
  assert.equal(await app.request("/var/new", "-X POST"), "Permission denied");
  assert.equal(await app.readMainPid(), pid);
});

test("a failed build shows both ends of its output, restarts nothing, and is retried from clean files", async () => {
  const pid = await app.readMainPid();
  const failure = 'echo "cause: $DATABASE_PASSWORD"; seq 200; seq -f "lib.rb:%g:in \'run\'" 200; exit 3';
  const keys = { ...KEYS, build: `mkdir out && cp /etc/fixed out/built || { ${failure}; }` };
  const { code, stderr } = await app.deploy(keys, FILES);
  assert.equal(code, 1);
  assert.match(stderr, /the build failed.*cause: \*\*\*\n.*lines omitted.* 200\n.*exit status was 3/s);
  assert.equal(await app.readMainPid(), pid);
  assert.match(await app.request("/out/built"), /^www-data/);
  const failed = /so releases\/(\S+) was not/.exec(stderr)![1]!;
  assert.match((await app.machine.run(`/opt/ha-cluster/switch-release.sh ${failed}`)).stderr, /did not finish/);

  await app.machine.output("echo fixed >/etc/fixed; chmod 644 /etc/fixed");
  assertDone(await app.deploy(keys, FILES));
  assert.equal(await app.request("/out/built"), "fixed");
});

test("a Python release without wsgi.py fails the load check", async () => {
  const { stderr } = await app.deploy({}, FILES);
  assert.match(stderr, /the release does not load.*has no wsgi\.py\. Set appServers.*restored and applied/s);
  assert.equal(await app.request("/out/built"), "fixed");
});

test("a `command` gets its port in $PORT", async () => {
  assertDone(await app.deploy({ command: 'python3 -m http.server "${PORT}"' }, { healthz: "from a command" }));
  assert.equal(await app.request("/healthz"), "from a command");
});
