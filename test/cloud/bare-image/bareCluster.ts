import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { encryptStackSecret } from "../../../dev/harness/certificate.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { buildImage, findImage } from "../../machines/harness/image.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { buildAptArchive, installOnHostUnless } from "../examples/downloads.ts";
import { startPackageMirror } from "../examples/packageMirror.ts";
import { createBackupHost } from "../harness/backupHost.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { CLIENT, cluster, lab, openTestStack } from "../harness/support.ts";

const IMAGE = "debian-13-bare";
const MIRROR = "mirror.example.com";
const MISSING_PROGRAM =
  /: (command )?not found|Can't locate .* in @INC|Unable to locate executable|ModuleNotFoundError/;

/** Serves every package that the lab's other images have preinstalled, under a name that only the lab's DNS knows. */
async function startMirrorAndDns(): Promise<() => void> {
  await buildImage(IMAGE);
  const packages = readFileSync(join(ROOT, "dev/lab/image/packages.txt"), "utf8").match(/^[^#\s]+/gm)!;
  const mirror = await startPackageMirror(await buildAptArchive(packages, findImage(IMAGE)), MIRROR);
  await execOrThrow("bash", ["-c", installOnHostUnless("command -v dnsmasq", "dnsmasq-base")]);
  const options = `--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --address=/#/ --bind-interfaces
    --listen-address=${CLIENT.ipv4} --host-record=${MIRROR},${CLIENT.ipv4}`.split(/\s+/);
  const dns = spawn(...buildLabClientCommand("setpriv", "--pdeathsig", "TERM", "dnsmasq", ...options), {
    stdio: "ignore",
  });
  return () => {
    dns.kill();
    mirror.close();
  };
}

/**
 * Returns a function that opens the test stack on the bare image, with a package mirror, a name server and a backup
 * host outside the cluster. The mirror and the name server stop after the file's last test.
 */
export function prepareBareCluster(): (file: StackFile, backup?: object) => Promise<Stack> {
  const folder = temporaryFolder();
  let stopMirrorAndDns: (() => void) | undefined;
  after(() => {
    stopMirrorAndDns?.();
    folder.remove();
  });
  return async (file, backup) => {
    await removeLeftovers();
    const { keys, privateKey } = await createBackupHost();
    stopMirrorAndDns = await startMirrorAndDns();
    const stack = await openTestStack(file.set("image", IMAGE).set("nameservers", [CLIENT.ipv4]), folder.path);
    file.set("backup", {
      ...keys,
      ...backup,
      privateKey: await encryptStackSecret(stack, privateKey),
      password: await encryptStackSecret(stack, randomBytes(24).toString("base64")),
    });
    return openTestStack(file, folder.path);
  };
}

/** Reads or writes a row through the sample application, and returns the HTTP status. */
export async function requestRow(token: string, method = "GET"): Promise<number> {
  return (await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`), { method })).status;
}

/** Returns the servers' log lines that report a missing program or module. */
export async function findMissingPrograms(servers: readonly string[]): Promise<string[]> {
  const search = `journalctl -o cat | grep -E "${MISSING_PROGRAM.source}" | sort -u`;
  const found = await Promise.all(servers.map((name) => lab.sshOrThrow(name, search)));
  return found.flatMap((lines, index) => (lines === "" ? [] : `${servers[index]!}: ${lines}`));
}

/** Builds the cluster, and asserts that no push missed a program or a module. */
export async function buildBareCluster(stack: Stack): Promise<void> {
  await stack.up();
  const state = await stack.runOrThrow(["stack", "export", "--show-secrets", "--stack", stack.options.name]);
  const pushOutput = state.match(/"std(out|err)": .*/g)!.join("\n");
  assert.match(pushOutput, /installed .*keepalived/);
  assert.doesNotMatch(pushOutput, MISSING_PROGRAM);
}
