import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { quoteForShell } from "../../../core/base/shell.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import { DeploySite } from "../harness/deploySite.ts";
import type { Machine } from "../harness/machine.ts";

// What the application and its deploy keys can get from root, from later builds and from other people's terminals.

const SECRET = "root only text";
const RELEASES = "/srv/app/releases";

/** Points cache/data at /srv/outside as soon as someone opens one of the files in it. */
const SWAP_ON_OPEN = `import ctypes, os
libc = ctypes.CDLL(None)
events = libc.inotify_init()
for name in os.listdir("data"):
    libc.inotify_add_watch(events, f"data/{name}".encode(), 0x20)
open("watching", "w").close()
os.read(events, 4096)
os.rename("data", "moved")
os.symlink("/srv/outside", "data")`;

const group = { runtime: "php", build: "sh build.sh", writable: ["cache"], assets: ["assets"] };
const site = new DeploySite(group, "debian-13");
let app: Machine;

before(async () => {
  await site.boot();
  app = site.apps[0]!;
  await app.output(`mkdir -m 755 /srv/outside; umask 077; for n in 1 2 3 4; do echo ${SECRET} >/srv/outside/$n; done`);
});
after(() => site.close());

const asApp = (script: string): Promise<string> => app.output(`runuser -u www-data -- sh -c ${quoteForShell(script)}`);

/** Sends steps to deploy-session.sh, in an order that `ha-cluster deploy` might not use. */
const runSteps = async (...steps: string[]): Promise<string> =>
  (await app.run("/opt/ha-cluster/deploy-session.sh ci", `${steps.join("\n")}\n`)).stdout;

/** Installs a release without building it. `script` creates its files. */
const install = (name: string, script: string): Promise<string> =>
  app.output(`umask 022; mkdir ${RELEASES}/${name} && cd ${RELEASES}/${name} && touch index.php build.sh && ${script}`);

const waitForFile = (path: string) =>
  until(
    path,
    () => app.run(`test -e ${path}`),
    ({ code }) => code === 0,
    { seconds: 60 },
  );

function deploy(key: string, build: string) {
  writeRelease(site.path("shop"), { "index.php": "shop", "build.sh": build });
  return site.cli("deploy", "--key", key, "shop");
}

test("deploy refuses the Pulumi project's folder before it uploads anything", async () => {
  writeRelease(site.path("project"), { "Pulumi.yaml": "", "Pulumi.acme.yaml": "", "clouds.yaml": "" });
  const { code, stderr } = await site.cli("deploy", "project");
  assert.match(stderr, /files of a Pulumi project: Pulumi\.acme\.yaml, Pulumi\.yaml, clouds\.yaml/);
  assert.equal(code, 2);
  assert.equal(await app.output("find /srv/app -name '*.yaml'"), "");
});

test("deploy refuses a git-ignored file before it uploads anything, unless the release is already running", async () => {
  writeRelease(site.path("copy"), { "index.php": "", "build.sh": "", "dump.sql": "old", ".gitignore": "*.sql" });
  assert.equal((await site.cli("deploy", "copy")).code, 0);
  await site.run(["git", "init", "-q", "copy"]);
  const unchanged = await site.cli("deploy", "copy");
  assert.match(unchanged.stderr, /^warning: copy contains files that git ignores/m);
  assert.equal(unchanged.code, 0);
  writeFileSync(site.path("copy/dump.sql"), "new");
  const { code, stderr } = await site.cli("deploy", "copy");
  assert.match(stderr, /Nothing was deployed: copy contains .*\n +exclude: \["\/dump\.sql"\]/);
  assert.equal(code, 2);
  assert.equal(await app.output("find /srv/app -name dump.sql -exec cat {} +"), "oldold");
});

test("a folder that becomes a symlink while it is copied for a build does not reveal root's files", async () => {
  await install("swap", "mkdir -p cache/data && for n in 1 2 3 4; do head -c 20M /dev/urandom >cache/data/$n; done");
  await runSteps("migrate swap");
  const swap = asApp(`cd ${RELEASES}/swap/cache && timeout 120 python3 -c ${quoteForShell(SWAP_ON_OPEN)}`);
  await waitForFile(`${RELEASES}/swap/cache/watching`);
  const output = await runSteps("stage swap none");
  await swap;
  assert.equal(await app.output(`grep -rl '${SECRET}' /srv/app || :`), "");
  assert.match(output, /cannot copy releases\/swap for its build/);
  await app.output(`rm -r ${RELEASES}/swap`);
});

test("the application cannot enter a running build, and the result has only root's ordinary files", async () => {
  const build =
    "mkfifo pipe; touch closed; chmod 0 closed; echo $$ >/dev/shm/build; until [ -e /run/go ]; do sleep 0.1; done";
  await install("entered", `echo '${build}' >build.sh`);
  const staged = runSteps("stage entered none");
  await waitForFile("/dev/shm/build");
  const attempt = await asApp("touch /proc/$(cat /dev/shm/build)/cwd/planted 2>&1 || :");
  await app.output("touch /run/go");
  assert.match(await staged, /built releases\/entered/);
  assert.match(attempt, /Permission denied/);
  assert.equal(
    await app.output(`cd ${RELEASES}/entered && stat -c '%n %U' *`),
    "build.sh root\ncache www-data\nclosed root\nindex.php root",
  );
});

test("making a folder writable changes no owner in a part that the application already controls", async () => {
  await install("nested", "mkdir -p cache/own cache/open && touch cache/own/a cache/open/b && chmod 777 cache/open");
  await app.output(`chown www-data ${RELEASES}/nested/cache/own`);
  await runSteps("migrate nested");
  assert.equal(
    await app.output(`cd ${RELEASES}/nested/cache && stat -c '%n %U' . open/b own/a`),
    ". www-data\nopen/b www-data\nown/a root",
  );
});

test("root reads no records from a release that belongs to the application", async () => {
  await install("owned", `echo ${SECRET} | install -m 600 /dev/stdin .ha-cluster-origin && chown www-data .`);
  const listing = await runSteps("status");
  assert.match(listing, /^has owned$/m);
  assert.doesNotMatch(listing, new RegExp(SECRET));
});

test("an archive's world-writable folders are never writable while root unpacks it", async () => {
  // The script's chmod is the first command that could close them.
  const found = await app.output(`cd $(mktemp -d) && mkdir -m 777 open && tar -cf release open
    printf '#!/bin/sh\\nfind /srv/app/.ha-cluster-brought -name open -printf %%m >>modes 2>/dev/null\\nexec /bin/chmod "$@"' | install /dev/stdin chmod
    PATH=$PWD:$PATH /opt/ha-cluster/bring-release.sh open tar $(sha256sum <release | cut -c 1-64) 8 release >&2 && cat modes`);
  assert.equal(found, "755");
});

test("escape sequences in a build's output reach neither the terminal nor a push's error", async () => {
  const { stderr } = await deploy("ci", String.raw`printf '\033[31mred\033[0m \033]0;title\007 \302\2332J'; false`);
  assert.match(stderr, /the build failed[^]*red /);
  for (const text of [stderr, await app.output("cat /var/lib/ha-cluster/build.log")])
    assert.doesNotMatch(text, /(?!\n)\p{Cc}/u);
});

test("the arguments of exec appear nowhere in the journal", async () => {
  assert.equal((await site.cli("exec", "echo", "confidential")).stdout, "confidential\n");
  const journal = await app.output("journalctl --sync; journalctl --all -o export");
  assert.match(journal, /^MESSAGE=ci: exec$/m);
  for (const text of ["confidential", btoa("confidential")]) assert.ok(!journal.includes(text), text);
});

test("a build's home folder is kept only for the same key, and until a key is revoked", async () => {
  const leaveCode = `site=$(python3 -m site --user-site); mkdir -p $site; echo 'print("left behind")' >$site/usercustomize.py`;
  let count = 0;
  const build = async (key: string): Promise<string> =>
    (await deploy(key, `python3 -c 'print("build ${++count}")'; ${leaveCode}; false`)).stderr;
  await build("ci");
  assert.match(await build("ci"), /left behind\s+build 2/);
  assert.match(await build("ann"), /activated:\s+build 3/);
  site.keyNames = ["ann"];
  await site.pushApps();
  assert.match(await build("ann"), /activated:\s+build 4/);
});

test("root does not rewrite, read or transfer files in the folders that the application can write to", async () => {
  await install(
    "served",
    `mkdir -p assets/group && echo '# %{HTTPS}' | tee .htaccess assets/group/.htaccess && touch assets/a.css assets/group/b.css
    chgrp www-data assets/group && chmod g+w assets/group`,
  );
  assert.match(await runSteps("switch served"), /switched from/);
  assert.equal(
    await app.output("cd /srv/app/current && cat .htaccess assets/group/.htaccess"),
    "# %{ENV:CLIENT_HTTPS}\n# %{HTTPS}",
  );
  const assets = await app.output("echo [] | python3 /opt/ha-cluster/bridge-assets.py send | tail -n +4 | tar -t");
  assert.equal(assets, "assets/a.css");

  await asApp("echo cached >/srv/app/current/cache/page");
  await app.output("cd /srv/app/current && cp -p /srv/outside/1 cache/private && cp -p /srv/outside/1 private");
  await site.addServer();
  assert.equal(
    await site.apps[1]!.output("cd /srv/app/current && stat -c '%n %U' cache cache/* private"),
    "cache www-data\ncache/page www-data\nprivate root",
  );
});
