import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { buildImage, findImage } from "../../machines/harness/image.ts";
import { buildAptArchive, installOnHostUnless } from "../examples/downloads.ts";
import { startPackageMirror } from "../examples/packageMirror.ts";
import { snapshotServers } from "./deployedResources.ts";
import { CLIENT, lab, STACK_NAME } from "./support.ts";

const IMAGE = "debian-13-bare";
const MIRROR = "mirror.example.com";
const MISSING_PROGRAM =
  /: (command )?not found|Can't locate .* in @INC|Unable to locate executable|ModuleNotFoundError/;

/** Serves every package that the lab's other images have preinstalled, under a name that only the lab's DNS knows. */
export async function startMirrorAndDns(): Promise<() => void> {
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

/** Moves a cluster to the image without preinstalled packages. It needs {@link startMirrorAndDns}. */
export function withBareImage(file: StackFile): StackFile {
  return file.set("image", IMAGE).set("nameservers", [CLIENT.ipv4]);
}

/** Asserts that no push's output, and no journal of the test cluster, reports a missing program or module. */
export async function assertNoProgramIsMissing(stack: Stack): Promise<void> {
  const state = await stack.runOrThrow(["stack", "export", "--show-secrets", "--stack", stack.options.name]);
  assert.doesNotMatch(state.match(/"std(out|err)": .*/g)!.join("\n"), MISSING_PROGRAM);
  const search = `journalctl -o cat | grep -E "${MISSING_PROGRAM.source}" | sort -u`;
  for (const name of (await snapshotServers()).keys())
    if (name.startsWith(`${STACK_NAME}-`)) assert.equal(await lab.sshOrThrow(name, search), "", name);
}
