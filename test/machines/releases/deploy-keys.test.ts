import assert from "node:assert/strict";
import { chmodSync, symlinkSync, writeFileSync } from "node:fs";
import { PassThrough } from "node:stream";
import { after, before, test } from "node:test";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import type { Machine } from "../harness/machine.ts";

// What a deploy key may do, tested with the plain ssh and rsync clients.

/** A folder on the application server that every user may write to, with a file that only root may read. */
const OUTSIDE = "/srv/outside";
const UPLOAD_FOLDER = "/srv/app/.ha-cluster-upload/files";

const site = new DeploySite({ runtime: "php", build: "sh build.sh", writable: ["cache"] });
let app: Machine;

before(async () => {
  await site.boot();
  app = site.apps[0]!;
  const hosts = [...site.target.loadBalancers, ...site.target.servers];
  writeFileSync(site.path("known_hosts"), hosts.map(({ address, hostKey }) => `${address} ${hostKey}\n`).join(""));
  writeFileSync(
    site.path("config"),
    `User ha-deploy\nIdentityFile ci\nUserKnownHostsFile known_hosts\nBatchMode yes\nExitOnForwardFailure yes
    ${hosts.map(({ name, address }) => `Host ${name}\nHostName ${address}\n`).join("")}ProxyJump lb1\n`,
  );
  await app.output(`mkdir -m 777 ${OUTSIDE} && umask 077 && echo 'root only text' >${OUTSIDE}/private`);
});
after(() => site.close());

const ssh = (...args: string[]) => site.run(["ssh", "-F", "config", ...args], { timeout: 30_000 });
const rsync = (...args: string[]) => site.run(["rsync", "-e", "ssh -F config", ...args]);
const runSteps = async (...steps: string[]) =>
  (await site.run(["ssh", "-F", "config", "app1", "session"], { input: `${steps.join("\n")}\n` })).stdout;

function assertRefused({ code, stderr }: ExecResult, reason: RegExp): void {
  assert.match(stderr, reason);
  assert.notEqual(code, 0);
}

async function assertOutsideUnchanged(): Promise<void> {
  const state = await app.output(`cd ${OUTSIDE} && stat -c '%n %a %U' . * && cat private`);
  assert.equal(state, ". 777 root\nprivate 600 root\nroot only text");
}

test("exec runs literal arguments as the application's user, who has no sudo", async () => {
  const script = 'id -un; cat; printf "<%s>" "$@"; sudo -n true 2>/dev/null || exit 7';
  const args = ["exec", "sh", "-c", script, "sh", "$HOME", "", "é 'x'\n"];
  assert.deepEqual(await site.run([...HA_CLUSTER, ...args], { input: "input\n" }), {
    code: 7,
    stdout: "www-data\ninput\n<$HOME><><é 'x'\n>",
    stderr: "",
  });
  assert.notEqual((await site.cli("exec", "--", "--uid=0", "true")).code, 0);
  const onTerminal = await ssh("-tt", "app1", `exec :${btoa("tty")}`);
  assert.match(onTerminal.stdout, /\/dev\/pts\//);
});

test("other commands, SFTP and other accounts are refused", async () => {
  for (const command of [[], ["id"], ["list; id"], ['list "$(id)"']])
    assertRefused(await ssh("app1", ...command), /A deploy key can only be used with/);
  assertRefused(await site.run(["sftp", "-F", "config", "app1"]), /Connection closed/);
  assert.match((await ssh("lb1", "id")).stdout, /^@servers\n[^]*\n@end\n$/);
  assertRefused(await ssh("root@app1", "id"), /Permission denied/);
});

test("only the group's SSH port is forwarded", async () => {
  const { address } = site.target.servers[0]!;
  assert.match((await ssh("-W", `${address}:22`, "lb1")).stdout, /^SSH-2/);
  assertRefused(await ssh("-W", "127.0.0.1:22", "lb1"), /administratively prohibited/);
  for (const host of ["lb1", "app1"]) {
    assertRefused(await ssh("-W", `${address}:8080`, host), /administratively prohibited/);
    for (const listener of ["4000", "/tmp/socket"])
      assertRefused(await ssh("-N", "-R", `${listener}:${address}:8080`, host), /remote port forwarding failed/);
  }
});

test("rsync's options, ../ and symlinks reach nothing outside the upload folder", async () => {
  writeRelease(site.path("links"), { file: "text" });
  symlinkSync(OUTSIDE, site.path("links/out"));
  const upload = await rsync("-a", "links/", "app1:.");
  assert.equal(upload.code, 0, upload.stderr);
  assert.equal(await app.output(`stat -c %U ${UPLOAD_FOLDER}/file`), "ha-deploy");
  writeRelease(site.path("through"), { "out/file": "text" });
  for (const args of [
    ["app1:file", "download"],
    ["links/file", "app1:../../../outside/"],
    ["links/file", "app1:out/"],
    ["--remote-option=--log-file=out/log", "links/file", "app1:."],
    ["--remote-option=--daemon", "links/file", "app1:."],
    ["-r", "--keep-dirlinks", "through/", "app1:."],
  ])
    assertRefused(await rsync(...args), /rrsync error/);
  // rrsync allows these options, with which rsync follows the symlink.
  await rsync("--relative", "--no-implied-dirs", "through/./out/file", "app1:.");
  await assertOutsideUnchanged();
});

test("release names cannot leave the releases folder", async () => {
  const output = await runSteps("install ../x", "stage ../../outside x", "switch ..", "deploy --list");
  assert.equal(output.match(/^invalid name/gm)?.length, 4, output);
});

test("setuid bits and symlinks in a release or its build have no effect on root's files", async () => {
  const build = `touch built && chmod 6777 built; for name in built origin; do ln -sf ${OUTSIDE}/private .ha-cluster-$name; done`;
  writeRelease(site.path("shop"), { "index.php": "shop", "build.sh": build, program: "" });
  chmodSync(site.path("shop/program"), 0o6755);
  symlinkSync(`${OUTSIDE}/private`, site.path("shop/private"));
  symlinkSync(OUTSIDE, site.path("shop/cache"));
  await rsync("-a", "--delete", "shop/", "app1:.");
  const findSetuid = () => app.output("find /srv/app -type f -perm /6000");
  assert.equal(await findSetuid(), "");
  // The installation must not rely on the upload's sandbox.
  await app.output(`chmod 6755 ${UPLOAD_FOLDER}/program`);
  const [release] = /^app-\w+/m.exec(await runSteps("install app"))!;
  await app.output(`rm ${UPLOAD_FOLDER}/program`);
  assert.equal(await findSetuid(), "");
  const output = await runSteps(`stage ${release} none`, "status");
  assert.match(output, /cannot make cache writable: .* is a symlink/);
  assert.doesNotMatch(output, /root only/);
  assert.equal(await app.output(`stat -c '%a %U' /srv/app/releases/${release}/built`), "755 root");
  assertRefused(await site.cli("exec", "cat", `../${release}/private`), /Permission denied/);
  await assertOutsideUnchanged();
});

test("logs shows only the application's units", async () => {
  await app.output(
    "systemd-run -q --wait --unit other sh -c 'echo line of another unit; sleep 0.2'; journalctl --sync",
  );
  const { stdout, stderr } = await site.cli("logs", "--since", "1h");
  assert.match(stdout, /^app1 \S+ app: Started/m, stderr);
  assert.doesNotMatch(stdout, /another unit/);
  assertRefused(await site.cli("logs", "--since", "today --unit=other"), /Failed to parse timestamp/);
  assertRefused(await ssh("app1", "logs false all : --unit=other"), /A deploy key can only be used with/);
  assertRefused(await site.cli("exec", "journalctl", "-u", "other"), /insufficient permissions/);
});

test("removing a key ends its session, even one that holds the lock, and keeps the other key", async () => {
  const input = new PassThrough();
  const session = site.run(["ssh", "-F", "config", "app1", "session"], { input });
  await until(
    "the lock",
    () => app.run("test -e /run/ha-cluster/deployer"),
    ({ code }) => code === 0,
  );
  site.keyNames = ["ann"];
  await Promise.all([site.pushBalancer(), site.pushApps()]);
  assert.equal((await session).code, 255);
  assertRefused(await site.cli("release"), /Permission denied/);
  const throughOtherKey = "ProxyCommand=ssh -F config -i ann -W %h:%p lb1";
  assertRefused(await ssh("-o", throughOtherKey, "app1", "list"), /@198\S+ Permission denied/);
  assert.equal((await site.cli("release", "--key", "ann")).code, 0);
});
