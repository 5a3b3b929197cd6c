import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { join } from "node:path";
import { computeScriptsVersion, renderScriptInstaller } from "../../core/push/render/scripts.ts";
import { buildLocalAptRepositoryScript } from "../../dev/harness/packages.ts";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { until } from "../../clients/process/poll.ts";
import { type App, bootApp, APP_GROUP, allowSampleApp, pushApp, NON_PEER_ADDRESS } from "./harness/apps.ts";
import { readScripts } from "./harness/bundles.ts";
import { assertDone, assertRefused } from "./harness/databases.ts";
import type { Machine } from "./harness/machine.ts";
import { type ShellResult, runSyncOrThrow, run } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";

const [FIRST, SECOND, THIRD] = APP_GROUP;
const PORT = 9201;

let site: Site;
let first: Machine;
let second: Machine;
let third: Machine;
let nonPeerNamespace: string;
let bootCount = 3;

before(async () => {
  site = Site.open();
  [first, second, third] = await Promise.all([
    bootApp(site, "app1", FIRST),
    bootApp(site, "app2", SECOND),
    bootApp(site, "app3", THIRD),
  ]);
  nonPeerNamespace = site.addNamespace("other", ["internal"]);
  runSyncOrThrow("ip", "-n", nonPeerNamespace, "addr", "add", `${NON_PEER_ADDRESS}/26`, "dev", "eth0");
});
after(() => site.close());

/** Simulates a server that Pulumi recreates, with the same address and an empty disk. */
async function recreateServer(machine: Machine, node: App): Promise<Machine> {
  machine.powerOff();
  bootCount += 1;
  return bootApp(site, `app${bootCount}`, node);
}

const SHOW_SAMPLE_MARKER = "ls /var/lib/ha-cluster/may-serve-sample 2>/dev/null || :";
const LIST_APP_FOLDER = "ls -A /srv/app 2>/dev/null || :";
const SHOW_CURRENT_RELEASE = "readlink /srv/app/current";
const DOCS_REFERENCE = /, see\ndocs\/recover\.md of ha-cluster, "A new server cannot get a release"\./;

const mainPid = (machine: Machine): Promise<string> => machine.output("systemctl show -p MainPID --value app");
const health = (machine: Machine, { internal, port }: App): Promise<string> =>
  machine.output(`/opt/ha-cluster/ask.sh http ${internal} ${port} /healthz`);

/** Asserts that HAProxy could not connect to the application. */
async function assertNotServing(machine: Machine, { port }: App): Promise<void> {
  assert.equal(await machine.output(`ss -Hltn 'sport = :${port}'`), "");
  assert.equal(await machine.output("systemctl is-active app || :"), "inactive");
}

/** Deploys a release manually; see docs/deploy.md. */
async function deploy(machine: Machine, name: string, make: string): Promise<void> {
  await machine.output(`mkdir -p /srv/app/releases/${name} && cd /srv/app/releases/${name} && ${make}
ln -sfn releases/${name} /srv/app/next && mv -T /srv/app/next /srv/app/current && systemctl reload app`);
}

const writeAppScript = (release: string): string =>
  `printf '%s\\n' 'def application(environ, start):' '    start("200 OK", [])' '    return [b"${release}"]' >wsgi.py`;

/** Creates files with every attribute that a copy could lose. */
const CREATE_UNUSUAL_FILES = `mkdir -m 2775 shared && chgrp www-data shared && mkdir -m 0700 empty
head -c 3000000 /dev/urandom >'shared/with blanks, ä and "quotes"' && chown www-data:www-data shared/*
echo secret >key && chmod 0640 key && chgrp www-data key && echo root >roots && chmod 0600 roots
ln -s shared/none dangling && ln -s /etc/shadow outside && ln -s shared inside && ln wsgi.py hard
echo tool >tool && chmod 4755 tool && touch -d 2020-02-02T02:02:02 tool && mkdir .hidden && echo x >.hidden/x`;

/** Lists each file's path, type, mode, owner, modification time, link target and checksum. */
const listing = (machine: Machine, release: string): Promise<string> =>
  machine.output(`cd /srv/app/releases/${release}
find . -printf '%P %y %m %u:%g %T@ %l\\n' | sed 's/\\.[0-9]* / /' | sort
find . -type f -exec sha256sum {} + | sort -k 2`);

/** Passes the release transfers that this machine sends through a shell command. */
const filterTransfers = (machine: Machine, filter: string): Promise<string> =>
  machine.output(`printf '#!/bin/sh\\n/usr/bin/zstd "$@" | { ${filter}; }' | install /dev/stdin /usr/local/bin/zstd`);

/** Requests the release as a server of another group. */
const requestAsNonPeer = ({ internal }: App): Promise<ShellResult> =>
  run([
    "ip",
    "netns",
    "exec",
    nonPeerNamespace,
    "sh",
    join(ROOT, "core/push/server/ask.sh"),
    "http",
    internal,
    `${PORT}`,
    "/",
    "10",
  ]);

test("a push fails with each peer's reason if no peer provides a release and the sample is not allowed", async () => {
  const refused = await pushApp(second, SECOND);
  assertRefused(refused, /this server has no release, and cannot copy one from a peer in its group/, DOCS_REFERENCE);
  for (const { internal } of [FIRST, THIRD]) {
    assert.match(refused.stderr, new RegExp(`${internal}: .*connect.* port ${PORT}`));
  }
  await assertNotServing(second, SECOND);
  assert.equal(await second.output(LIST_APP_FOLDER), "");
});

test("the permission to serve the sample survives a failed push, and is used only once", async () => {
  assert.match(await allowSampleApp(first), /the sample application is allowed on this server/);
  await first.output(`systemd-run -q --unit=squatter python3 -m http.server -b ${FIRST.internal} ${PORT}`);
  await until(
    "the conflicting process to listen",
    () => first.output(`ss -Hltn 'sport = :${PORT}'`),
    (said) => said !== "",
  );
  const failed = await pushApp(first, FIRST);
  assert.match(failed.stderr, /app-release\.socket failed to start(.*\n)*.*previous files were restored/);
  await first.output("systemctl stop squatter");
  assert.doesNotMatch(await first.output(LIST_APP_FOLDER), /current/);
  assert.notEqual(await first.output(SHOW_SAMPLE_MARKER), "");

  assert.match(assertDone(await pushApp(first, FIRST)).stdout, /current to releases\/sample/);
  assert.match(await health(first, FIRST), /"server":"dev-app-dc3-1"/);
  assert.equal(await first.output(SHOW_SAMPLE_MARKER), "");
  assert.match(await allowSampleApp(first), /has a release, and does not need the sample/);
  assert.equal(await first.output(SHOW_SAMPLE_MARKER), "");
});

test("the other servers of a new group also serve the sample", async () => {
  assert.match(
    assertDone(await pushApp(second, SECOND)).stdout,
    new RegExp(`the sample application, which ${FIRST.internal}`),
  );
  assert.equal(await second.output(SHOW_CURRENT_RELEASE), "releases/sample");
  assert.match(assertDone(await pushApp(second, SECOND)).stdout, /nothing to change/);
});

test("a new server copies a peer's release exactly, and prefers it to another peer's sample", async () => {
  await deploy(second, "42", `${writeAppScript("42")}\n${CREATE_UNUSUAL_FILES}`);
  assert.match(
    assertDone(await pushApp(third, THIRD)).stdout,
    new RegExp(`release: copied releases/42 from ${SECOND.internal}`),
  );
  assert.equal(await health(third, THIRD), "42");
  assert.equal(await third.output(SHOW_CURRENT_RELEASE), "releases/42");
  // The setuid bit is cleared, because it would let the application become root.
  const given = (await listing(second, "42")).replace("tool f 4755", "tool f 755");
  assert.equal(await listing(third, "42"), given);
  assert.match(given, /outside l 777 root:root \d+ \/etc\/shadow/);
  assert.match(given, /shared d 2775 root:www-data/);
  assert.deepEqual((await third.output(LIST_APP_FOLDER)).split("\n"), ["current", "releases"]);
});

test("the release service rejects non-peers, and closes stalled connections", async () => {
  await second.output(`nft insert rule inet ha_cluster input ip saddr ${NON_PEER_ADDRESS} tcp dport ${PORT} accept`);
  const refused = await requestAsNonPeer(SECOND);
  assert.deepEqual([refused.code, refused.stdout], [1, ""]);
  assert.match(refused.stderr, new RegExp(`403 .*${NON_PEER_ADDRESS} is no neighbour of this server`, "s"));

  const held = third.run(
    `bash -c 'for i in 3 4 5 6; do eval "exec $i<>/dev/tcp/${SECOND.internal}/${PORT}"; done; touch /run/held; sleep 20'`,
  );
  await until(
    "the stalled connections to open",
    () => third.run("test -e /run/held"),
    ({ code }) => code === 0,
  );
  const instances = (): Promise<string> => second.output("systemctl list-units --plain --no-legend 'app-release@*'");
  assert.notEqual(await instances(), "");
  await until("the stalled connections to be closed", instances, (said) => said === "", { seconds: 15 });
  assert.equal(await second.output("systemctl list-units --failed --plain --no-legend 'app-release*'"), "");
  await held;
});

test("a recreated bootstrap server copies the release, and an interrupted transfer leaves no partial copy", async () => {
  for (const machine of [second, third]) {
    await deploy(machine, "43", `${writeAppScript("43")}\nhead -c 30000000 /dev/urandom >large`);
    await filterTransfers(machine, "head -c 1M; false");
  }
  first = await recreateServer(first, FIRST);
  const refused = await pushApp(first, FIRST);
  assertRefused(refused, DOCS_REFERENCE);
  for (const { internal } of [SECOND, THIRD]) {
    const words = `${internal}: incomplete transfer of releases/43: received only \\d+ bytes`;
    assert.match(refused.stderr, new RegExp(words));
  }
  await assertNotServing(first, FIRST);
  assert.equal(await first.output(LIST_APP_FOLDER), "");

  for (const machine of [second, third]) await filterTransfers(machine, "head -c 1M; sleep 5; cat");
  const push = pushApp(first, FIRST);
  await until(
    "the download to start",
    () => first.run("test -s /srv/app/.ha-cluster-taken.tar.gz"),
    ({ code }) => code === 0,
    { seconds: 120, intervalMs: 200 },
  );
  await first.output("systemctl kill -s KILL 'run-*.service'");
  assert.notEqual((await push).code, 0);
  for (const machine of [second, third]) await machine.output("rm /usr/local/bin/zstd");
  assert.doesNotMatch(await first.output(LIST_APP_FOLDER), /current/);
  assert.match(assertDone(await pushApp(first, FIRST)).stdout, /current to releases\/43/);
  assert.equal(await health(first, FIRST), "43");
  assert.equal(await listing(first, "43"), await listing(second, "43"));
  assert.deepEqual((await first.output(LIST_APP_FOLDER)).split("\n"), ["current", "releases"]);
});

test("a copied release is discarded if it does not load or its push was killed, and the next push copies again", async () => {
  for (const machine of [first, second]) {
    await machine.output(`mkdir /srv/app/releases/44 && cd /srv/app/releases/44
printf '%s\\n' 'import time' 'time.sleep(5)' 'import no_such_module' >wsgi.py
ln -sfn releases/44 /srv/app/current`);
  }
  third = await recreateServer(third, THIRD);
  const killed = pushApp(third, THIRD);
  await until(
    "the release to be linked",
    () => third.run(`test -e /srv/app/current`),
    ({ code }) => code === 0,
    { seconds: 120, intervalMs: 200 },
  );
  await third.output("systemctl kill -s KILL 'run-*.service'");
  assert.notEqual((await killed).code, 0);
  const failed = await pushApp(third, THIRD);
  assert.match(failed.stderr, /the release does not load:(.*\n)*.*no_such_module(.*\n)*.*previous files were restored/);
  await assertNotServing(third, THIRD);
  assert.doesNotMatch(await third.output(`${LIST_APP_FOLDER}; ls /srv/app/releases`), /44|current/);
  for (const machine of [first, second]) await machine.output("ln -sfn releases/43 /srv/app/current");
  assertDone(await pushApp(third, THIRD));
  assert.equal(await health(third, THIRD), "43");
});

test("a release outside /srv/app is not served to peers, and a manually linked release is kept", async () => {
  for (const machine of [first, second]) {
    await machine.output("cp -a /srv/app/releases/43 /opt/43 && ln -sfn /opt/43 /srv/app/current");
  }
  third = await recreateServer(third, THIRD);
  assertRefused(
    await pushApp(third, THIRD),
    /409 |its release is \/opt\/43, and only a folder below \/srv\/app\/releases/,
  );
  await third.output(`mkdir -p /srv/app/releases/mine && cd /srv/app/releases/mine && ${writeAppScript("mine")}
ln -s releases/mine /srv/app/current`);
  assertDone(await pushApp(third, THIRD));
  assert.equal(await health(third, THIRD), "mine");
});

test("new scripts go live only once curl is installed, and a stopped release service is started, without a restart", async () => {
  const pid = await mainPid(third);
  const scripts = readScripts("app-server", THIRD.runtime);
  const upgrade = (): Promise<ShellResult> =>
    third.run(
      `sh -s app-server ${computeScriptsVersion(scripts)}`,
      renderScriptInstaller(scripts, "/opt/ha-cluster", "/var/lib/ha-cluster"),
    );
  await third.output(buildLocalAptRepositoryScript([{ package: "curl", suffix: "" }]));
  await third.output("dpkg --purge --force-depends curl && mv /root/repository /root/unreachable");
  assert.match((await upgrade()).stderr, /refused.*curl/);
  await third.output("mv /root/unreachable /root/repository");
  assertDone(await upgrade());
  await third.output("curl --version && systemctl stop app-release.socket");
  assert.match(assertDone(await pushApp(third, THIRD)).stdout, /app-release\.socket\n(.*\n)*.*configuration reapplied/);
  assert.equal(await mainPid(third), pid);
});
