import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { buildAptArchive, buildWheelIndex, EXAMPLES_RELEASE } from "../../cloud/examples/downloads.ts";
import { buildNpmRegistry } from "../../cloud/examples/npmRegistry.ts";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { findImage } from "../harness/image.ts";
import { NODE_MIRROR, NODE_VERSIONS, serveNodeMirror } from "../harness/nodeMirror.ts";
import { Site } from "../harness/site.ts";

// Each index has a newer version than the lock file, which the real tool writes.

const FIXTURES = join(import.meta.dirname, "..", "fixtures");
const INDEX = "http://127.0.0.1:8099";
const NPM_KEYS = { dependencies: "package.json", packageIndex: `${INDEX}/npm/`, nodeMirror: NODE_MIRROR };
const SERVER = `require("http").createServer((_, response) => response.end(require("picocolors/package.json").version)).listen(process.env.PORT)`;

let site: Site;
let app: AppUnderTest;

before(async () => {
  const registry = await buildNpmRegistry(join(FIXTURES, "package-managers", "package.json"), NPM_KEYS.packageIndex);
  const wheels = await buildWheelIndex([join(FIXTURES, "uv-wheels.txt"), join(FIXTURES, "build-wheels.txt")]);
  const archive = await buildAptArchive(["npm", "python3-venv"], findImage(EXAMPLES_RELEASE));
  site = Site.open({ image: EXAMPLES_RELEASE });
  app = await AppUnderTest.boot(site, "python", archive);
  app.hasPeers = false;
  await serveNodeMirror(app.machine);
  await app.machine.mount(registry, "/index/npm");
  await app.machine.mount(wheels, "/index/pypi");
  await app.machine.output("systemd-run -q --unit index python3 -m http.server -b 127.0.0.1 -d /index 8099");
});
after(() => site.close());

function writeManifest(fields: object = {}): string {
  const scripts = { start: "node server.js", postinstall: "cp version installed" };
  return JSON.stringify({ name: "shop", dependencies: { picocolors: "^1.0.0" }, scripts, ...fields });
}

/** Returns a lock file for picocolors ^1.0.0, written by `command` at a time when 1.0.0 was the newest version. */
function writeLockFile(tool: string, command: string, file: string, packageManager?: string): Promise<string> {
  const manifest = JSON.stringify({ name: "shop", dependencies: { picocolors: "1.0.0" }, packageManager });
  return app.machine
    .output(
      `set -e; cd "$(mktemp -d)"; export HOME=$PWD NPM_CONFIG_REGISTRY=${NPM_KEYS.packageIndex}
    export PNPM_CONFIG_REGISTRY=$NPM_CONFIG_REGISTRY
    export YARN_NPM_REGISTRY_SERVER=${INDEX}/npm YARN_UNSAFE_HTTP_WHITELIST=127.0.0.1 PATH=$PWD/tool/bin:$PATH
    [ -z '${tool}' ] || npm install --global --prefix tool ${tool} >&2
    echo '${manifest}' >package.json; ${command} >&2
    [ ! -e yarn.lock ] || sed -Ei '/^"?picocolors@/s/1.0.0/^1.0.0/' yarn.lock
    sed -i 's/"1.0.0"/"^1.0.0"/' package.json; ${command} >&2; cat ${file}`,
    )
    .then((text) => `${text}\n`);
}

test("without a lock file, npm installs the newest version, and .nvmrc overrules `engines` with a warning", async () => {
  const files = { "package.json": writeManifest({ engines: { node: ">=24" } }), ".nvmrc": "v22\n", "bun.lock": "" };
  const keys = { ...NPM_KEYS, command: "node server.js" };
  const { stdout } = assertDone(await app.deploy(keys, { ...files, "server.js": SERVER, version: "1" }));
  assert.equal(await app.request(), "1.1.1");
  const pid = "$(pgrep -u www-data -f '^node server.js')";
  assert.equal(await app.machine.output(`/proc/${pid}/exe --version`), NODE_VERSIONS.older);
  assert.match(stdout, /^warning: "engines" .*>=24/m);
  assert.match(stdout, /^warning: bun.lock is ignored/m);
});

test("npm reuses node_modules while the lock file and Node.js are unchanged, and still runs the application's hooks", async () => {
  const lock = await writeLockFile("", "npm install", "package-lock.json");
  const keys = { ...NPM_KEYS, command: "node server.js" };
  const manifest = writeManifest({ engines: { node: ">=20" } });
  const files = { "package.json": manifest, "package-lock.json": lock, "server.js": SERVER, ".nvmrc": "22\n" };
  assert.doesNotMatch(assertDone(await app.deploy(keys, { ...files, version: "2" })).stdout, /Reusing|warning/);
  assert.match(assertDone(await app.deploy(keys, { ...files, version: "3" })).stdout, /Reusing node_modules/);
  assert.deepEqual([await app.request(), await app.machine.output("cat /srv/app/current/installed")], ["1.0.0", "3"]);
  const changed = { ...files, "package-lock.json": `${lock}\n`, version: "4" };
  assert.doesNotMatch(assertDone(await app.deploy(keys, changed)).stdout, /Reusing/);
  assert.doesNotMatch(assertDone(await app.deploy(keys, { ...changed, ".nvmrc": "lts/*" })).stdout, /Reusing/);
});

for (const [tool, program, file, version, packageManager] of [
  ["pnpm@10.34.11", "pnpm", "pnpm-lock.yaml", "10.34.11"],
  ["pnpm@12.32.0", "pnpm", "pnpm-lock.yaml", "12.32.0", "pnpm@12.32.0"],
  ["pnpm@9.15.0", "pnpm", "pnpm-lock.yaml", "9.15.0", "pnpm@9.15.0+sha512.76e2"],
  ["yarn@1.22.22", "yarn", "yarn.lock", "1.22.22"],
  ["@yarnpkg/cli-dist@4.19.0", "yarn", "yarn.lock", "4.19.0"],
] as const)
  test(`${program} ${version} installs from its lock file, and can start the application`, async () => {
    const install = version === "1.22.22" ? `yarn install --registry ${INDEX}/npm/` : `${program} install`;
    // A developer's lock file names the public registry.
    const lock = (await writeLockFile(tool, install, file, packageManager)).replaceAll(
      `"${INDEX}/npm/`,
      '"https://registry.yarnpkg.com/',
    );
    const build = `${program} --version && node --require picocolors --eval ''`;
    const keys = { ...NPM_KEYS, build, command: `${program} start` };
    const manifest = writeManifest({ packageManager });
    const { stdout } = assertDone(
      await app.deploy(keys, { "package.json": manifest, [file]: lock, "server.js": SERVER, version }),
    );
    assert.ok(stdout.includes(`\n| ${version}\n`), stdout);
    assert.equal(await app.request(), "1.0.0");
    assert.doesNotMatch(await app.machine.output("journalctl -u app -o cat"), /ERR_PNPM/);
  });

const PYTHON_KEYS = { packageIndex: `${INDEX}/pypi/` };
const WSGI = `import bottle
def application(_, start):
    start("200 OK", [])
    return [bottle.__version__.encode()]
`;

test("pip reuses a virtual environment, whose programs then run in the new release", async () => {
  const keys = { ...PYTHON_KEYS, dependencies: "requirements.txt" };
  const files = { "requirements.txt": "bottle==0.13.4\n", "wsgi.py": WSGI, "uv.lock": "" };
  assert.match(assertDone(await app.deploy(keys, files)).stdout, /^warning: uv.lock is ignored/m);
  assert.match(assertDone(await app.deploy(keys, { ...files, version: "2" })).stdout, /Reusing .venv/);
  const release = await app.machine.output("realpath /srv/app/current");
  assert.ok((await app.machine.output(`head -n 1 ${release}/.venv/bin/bottle`)).startsWith(`#!${release}/`));
  assert.equal(await app.request(), "0.13.4");
});

test("uv installs from uv.lock, and another Python version is reported", async () => {
  const project =
    '[project]\nname = "shop"\nversion = "1"\nrequires-python = ">=3.11"\ndependencies = ["bottle>=0.13"]\n';
  const lock = await app.machine.output(`set -e; cd "$(mktemp -d)"; python3 -m zipfile -e /index/pypi/uv/*.whl .
    install */scripts/uv program; echo '${project}' >pyproject.toml
    ./program lock --no-cache --default-index ${INDEX}/pypi --upgrade-package bottle==0.13.3; cat uv.lock`);
  const keys = { ...PYTHON_KEYS, dependencies: "pyproject.toml" };
  const files = {
    "pyproject.toml": project,
    "uv.lock": lock.replaceAll(INDEX, "https://pypi.example.com"),
    ".python-version": "3.14\n",
    "wsgi.py": WSGI,
  };
  assert.match(assertDone(await app.deploy(keys, files)).stdout, /^warning: .python-version asks for Python 3.14,/m);
  assert.equal(await app.request(), "0.13.3");
  const { stdout } = await app.deploy(keys, { ...files, "pyproject.toml": project.replace("3.11", "3.14") });
  assert.match(stdout, /^warning: pyproject.toml asks for Python >=3.14, but the server has 3.13/m);
});

test("uv takes a package from its explicit index, and the others from `packageIndex`", async () => {
  const project = `[project]
name = "shop"
version = "1"
requires-python = ">=3.11"
dependencies = ["bottle", "packaging"]
[tool.uv.sources]
bottle = { index = "private" }
[[tool.uv.index]]
name = "private"
url = "${INDEX}/private"
explicit = true
`;
  const lock = await app.machine.output(`set -e; cd "$(mktemp -d)"; python3 -m zipfile -e /index/pypi/uv/*.whl .
    install */scripts/uv program; echo '${project}' >pyproject.toml
    mkdir -p /index/private/bottle /index/public; cp /index/pypi/bottle/*0.13.3* /index/private/bottle
    ln -s ../pypi/uv ../pypi/packaging /index/public
    ./program lock --no-cache --default-index ${INDEX}/pypi; cat uv.lock`);
  const files = {
    "pyproject.toml": project,
    "uv.lock": lock.replaceAll(`${INDEX}/pypi`, "https://pypi.example.com"),
    "wsgi.py": WSGI,
  };
  assertDone(await app.deploy({ dependencies: "pyproject.toml", packageIndex: `${INDEX}/public/` }, files));
  assert.equal(await app.request(), "0.13.3");
  await app.machine.output("ls -d /srv/app/current/.venv/lib/*/site-packages/packaging-25.0.dist-info");
});
