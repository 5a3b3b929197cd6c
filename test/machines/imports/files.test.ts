import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { SshClient } from "../../../clients/ssh/sshClient.ts";
import { SHARED_FOLDERS_FILE, SHARED_MOUNT_POINT } from "../../../core/tiers/app/render/sharedFolders.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { type FileImportOptions, importFiles } from "../../../commands/import-files/importFiles.ts";
import { temporaryFolder } from "../../support/folder.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

/* Copies files with rsync over SSH. Containers cannot mount NFS, so a tmpfs stands in for the storage. */

const ADDRESS = "198.51.100.222";
const UPLOADS = `${SHARED_MOUNT_POINT}/uploads`;
const CHECKSUMS = "find . -type f -exec sha256sum {} + | LC_ALL=C sort";
const temporary = temporaryFolder();
const source = join(temporary.path, "old site's files");
let site: Site;
let server: Machine;
let fleet: SshClient;

const runInSource = async (script: string) => (await execOrThrow("sh", ["-ec", script], { cwd: source })).trim();

async function copy(options: Partial<FileImportOptions> = {}, folder = "uploads"): Promise<string> {
  const lines: string[] = [];
  const servers = [{ name: "app1", files: [{ path: SHARED_FOLDERS_FILE, text: "uploads\n" }] }];
  const { signal } = new AbortController();
  await importFiles(
    source,
    { fleet, servers, folder },
    { overwrite: false, print: (line) => lines.push(line), signal, ...options },
  );
  return lines.join("\n");
}

before(async () => {
  site = Site.open();
  server = await site.boot("app1", ["internal"]);
  const { publicKey, privateKey } = new DerivedSecrets("of the tests").clientKey(1);
  const hostKey = await server.output(`set -e
ip addr add ${ADDRESS}/26 dev eth0; ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
systemctl stop ssh; systemctl reset-failed; systemctl start ssh
useradd -m debian; mkdir ~debian/.ssh ${SHARED_MOUNT_POINT}; echo '${publicKey}' >~debian/.ssh/authorized_keys
echo 'debian ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/debian; echo '127.0.0.1 app1' >>/etc/hosts
cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`);
  // The server is reachable only from its own network namespace.
  writeFileSync(join(temporary.path, "ssh"), `#!/bin/sh\nexec ip netns exec ${server.namespace} /usr/bin/ssh "$@"\n`, {
    mode: 0o755,
  });
  process.env["PATH"] = `${temporary.path}:${process.env["PATH"]!}`;
  const access = {
    ssh: { app1: `ssh debian@${ADDRESS}` },
    sshKnownHosts: [`${ADDRESS} ${hostKey}`],
    sshPrivateKey: privateKey,
  };
  fleet = new SshClient(access);
  mkdirSync(source);
  await runInSource(
    "mkdir a b; head -c 20M /dev/urandom >a/video; head -c 1M a/video >b/video; echo old >'b/-ä b'; echo old >logo",
  );
});
after(async () => {
  await fleet.close();
  site.close();
  temporary.remove();
});

test("nothing is copied to a folder that is not shared, not mounted or too small", async () => {
  for (const folder of ["uploads2", "uploads/../other"])
    await assert.rejects(copy({}, folder), /not in a shared folder/);
  await assert.rejects(copy(), /No reachable server has the shared storage mounted/);
  await server.output(`mount -t tmpfs -o size=20m,uid=33,mode=755 storage ${SHARED_MOUNT_POINT}`);
  await assert.rejects(copy(), /need 21.0 MiB, but the storage has room for 19.0 MiB.*storage.size/);
  assert.equal(await server.output(`ls -A ${UPLOADS}`), "");
});

test("an interrupted copy shows no partial file, and continues where it stopped", async () => {
  await server.output(`mount -o remount,size=24m ${SHARED_MOUNT_POINT}`);
  const throttle = (rate: number) =>
    writeFileSync(join(temporary.path, "rsync"), `#!/bin/sh\nexec /usr/bin/rsync --bwlimit=${rate} "$@"\n`, {
      mode: 0o755,
    });
  const findLarge = (folder: string) => server.output(`find ${folder} -type f -size +6M`);
  const readTraffic = async () => Number(await server.output("awk '/lo:/ { print $2 }' /proc/net/dev"));
  throttle(3000);
  const interruption = new AbortController();
  const interrupted = assert.rejects(copy({ signal: interruption.signal }), { name: "AbortError" });
  await until("part of the video", () => findLarge(SHARED_MOUNT_POINT), Boolean, { seconds: 60 });
  assert.equal(await findLarge(UPLOADS), "");
  interruption.abort();
  await interrupted;
  await until(
    "the receiver to exit",
    () => server.run("pgrep -x rsync"),
    ({ code }) => code === 1,
  );
  assert.equal(await findLarge(UPLOADS), "");

  throttle(0);
  const traffic = await readTraffic();
  assert.match(await copy(), /MiB \(\d+%\)\nCopied/);
  assert.ok((await readTraffic()) - traffic < 17 * 2 ** 20);
  assert.equal(await server.output(`cd ${UPLOADS} && ${CHECKSUMS}`), await runInSource(CHECKSUMS));
  assert.equal(await server.output(`ls -A ${SHARED_MOUNT_POINT}; find ${UPLOADS} ! -user www-data`), "uploads");
});

test("existing files are replaced only with --overwrite, and never deleted", async () => {
  await server.output(`cd ${UPLOADS} && echo changed >logo && echo new >recent`);
  const read = () => server.output(`cd ${UPLOADS} && cat logo recent`);
  assert.match(await copy(), /Copied 0 files[^]*differs \(1\).*--overwrite/);
  assert.equal(await read(), "changed\nnew");
  await copy({ overwrite: true });
  assert.equal(await read(), "old\nnew");
});

test("a subfolder can have any name, and links that leave the source are reported", async () => {
  await runInSource("rm -r a b; ln -s logo inside; ln -s ../elsewhere outside");
  assert.match(await copy({}, "uploads/Zoë's $files/"), /WARNING: .*outside/);
  assert.equal(await server.output(`ls "${UPLOADS}/Zoë's \\$files"`), "inside\nlogo");
});
