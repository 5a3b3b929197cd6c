import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const KEYS = { runtime: "php", assets: ["assets"], writable: ["assets/cache"] };
const NEVER_COPIED = [
  "run.php",
  ".env",
  "private/report.pdf",
  "private/.htaccess",
  "cache/page.html",
  "../outside.css",
];

let site: Site;
let output: string;
let servers: [AppUnderTest, AppUnderTest];

/** Deploys a release whose build creates its hashed asset, and gives all assets a fixed time. */
async function deploy(app: AppUnderTest, version: string, extraFiles = {}): Promise<string> {
  const build = [
    `echo ${version} >assets/app-${version}.js`,
    `[ ${version} = old ] || ln -s /etc/hostname assets/link.css`,
    "touch -h -d 1985-10-26 assets/*",
  ].join("; ");
  const files = { "index.php": "page", "assets/site.css": version, ...extraFiles };
  return assertDone(await app.deploy({ ...KEYS, build }, files)).stdout;
}

const readAssets = (app: AppUnderTest): Promise<string[]> =>
  Promise.all(["app-old.js", "app-new.js", "site.css"].map((name) => app.request(`/assets/${name}`)));

before(async () => {
  site = Site.open();
  servers = await Promise.all([AppUnderTest.boot(site, "php"), AppUnderTest.boot(site, "php", undefined, 1)]);
  await Promise.all(servers.map((app) => deploy(app, "old")));
  const files = [...NEVER_COPIED, "fonts/ü b.woff"];
  output = await deploy(
    servers[0],
    "new",
    Object.fromEntries(files.map((path) => [`assets/${path}`, "Require all denied"])),
  );
});
after(() => site.close());

test("once the first server has switched, both serve both releases' assets, and their own win a conflict", async () => {
  assert.deepEqual(await readAssets(servers[0]), ["old", "new", "new"]);
  assert.deepEqual(await readAssets(servers[1]), ["old", "new", "old"]);
});

test("the third server of the group is down, which causes only a warning", () =>
  assert.match(output, /^warning: .* lack the new assets.*: 198\.51\.100\.223 \([^)]+\)$/m));

test("scripts, dotfiles, links, protected and writable folders and other folders are not copied", async () => {
  const files = await servers[1].machine.output("find /srv/app/current/ ! -type d ! -name '.ha-*' -printf '%f\\n'");
  assert.deepEqual(files.split("\n").sort(), ["app-new.js", "app-old.js", "index.php", "site.css", "ü b.woff"]);
});

test("the copies outlast a rollback, and are deleted when they expire", async () => {
  const [app] = servers;
  const list = "/opt/ha-cluster/switch-release.sh --list";
  const order = await app.machine.output(`${list} | grep ^has`);
  await app.machine.output(`/opt/ha-cluster/switch-release.sh $(${list} | sed -n 's|^previous releases/||p')`);
  assert.equal(await app.machine.output(`${list} | grep ^has`), order);
  await app.machine.output("systemctl is-active app-assets.timer && systemctl start app-assets");
  assert.deepEqual(await readAssets(app), ["old", "new", "old"]);
  await app.machine.output("sed -i 's/^[0-9]*/1/' /srv/app/current/.ha-cluster-assets; systemctl start app-assets");
  assert.deepEqual(await readAssets(app), ["old", "page", "old"]);
});

test("a file of the same size and time is sent again after a release and a rollback, and servers agree on it", async () => {
  const readConditions = async (app: AppUnderTest): Promise<string[]> => {
    const headers = await app.request("/assets/site.css", "-I");
    const read = (name: string): string => new RegExp(`^${name}: ([^\r]+)`, "im").exec(headers)![1]!;
    return [`If-None-Match: ${read("etag")}`, `If-Modified-Since: ${read("last-modified")}`];
  };
  const revalidate = (app: AppUnderTest, conditions: string[]): Promise<string[]> =>
    Promise.all(conditions.map((each) => app.request("/assets/site.css", `-w %{http_code} -H '${each}'`)));
  const [first, second] = servers;

  const old = await readConditions(first);
  for (const app of servers) await deploy(app, "two");
  assert.deepEqual(await revalidate(first, old), ["two200", "two200"]);
  const current = await readConditions(first);
  assert.deepEqual(await revalidate(second, current), ["304", "304"]);

  const previous = "$(/opt/ha-cluster/switch-release.sh --list | sed -n 's|^previous releases/||p')";
  for (const app of servers) await app.machine.output(`/opt/ha-cluster/switch-release.sh ${previous}`);
  assert.deepEqual(await revalidate(first, current), ["old200", "old200"]);
  assert.deepEqual(await revalidate(second, await readConditions(first)), ["304", "304"]);
});
