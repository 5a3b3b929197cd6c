import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { listChildPids, findEnginePid } from "../harness/engine.ts";
import { cluster, lab, STACK_NAME, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { RELEASES, writeRelease } from "../../support/sampleReleases.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";

const MEGABYTES = 500;

const FIRST_SERVER = "test-app-dc3-1";

/** Resets any SSH connection that has uploaded more than 1 MB. */
const RESET_LARGE_UPLOADS = `nft 'add table inet cut; add chain inet cut in { type filter hook input priority -20; }
add rule inet cut in tcp dport 22 ct original bytes > 1000000 reject with tcp reset'`;

const folder = temporaryFolder();
let stack: Stack;
let originalStateBytes: number;

const stateBytes = async (): Promise<number> =>
  (await stack.runOrThrow(["stack", "export", "--stack", STACK_NAME])).length;

before(async () => {
  await ensureDeployed(stackFile(), folder.path);
  const built = join(folder.path, "large");
  writeRelease(built, RELEASES["python"]!.responding({ word: "large" }));
  for (let count = 0; count < MEGABYTES; count++) appendFileSync(join(built, "ballast"), randomBytes(1e6));
  await execOrThrow("tar", ["-cf", `${built}.tar`, "-C", built, "."]);
  stack = await openTestStack(stackFile().set("appServers.app.release", `${built}.tar`), folder.path);
  originalStateBytes = await stateBytes();
});
after(async () => {
  await runCli("release", stack, "--to", "sample");
  for (const at of [1, 2, 3]) await lab.sshOrThrow(`${STACK_NAME}-app-dc${at}-1`, "rm -rf /srv/app/releases/large-*");
  folder.remove();
});

test("an interrupted upload keeps the old release, and fails no request", async (t) => {
  await lab.sshOrThrow(FIRST_SERVER, RESET_LARGE_UPLOADS);
  t.after(() => lab.sshOrThrow(FIRST_SERVER, "nft delete table inet cut"));
  const error = /^(?=.*release-copy)(?=.*upload of a release is interrupted.*`pulumi up` again)/s;
  await withoutFailedRequests(t, () => assert.rejects(stack.up(), error).then(() => ""));
});

test(`the next run deploys all ${MEGABYTES} MB without storing them in the state or loading them into memory`, async (t) => {
  const peaks: Record<string, number> = {};
  const sampleMemory = async (): Promise<void> => {
    const engine = [findEnginePid(stack.options.state!, STACK_NAME)!];
    const plugins = await listChildPids(engine);
    const all = [...engine, ...plugins, ...(await listChildPids(plugins))];
    const status = await execOrThrow(
      "cat",
      all.map((pid) => `/proc/${pid}/status`),
    );
    for (const [, name, kib] of status.matchAll(/^Name:\s+(\S+)[^]*?^VmHWM:\s+(\d+)/gm))
      peaks[name!] = Math.max(peaks[name!] ?? 0, Math.round((Number(kib) * 1024) / 1e6));
  };
  // Ignore errors, because a process may exit while it is being sampled.
  const sampler = setInterval(() => void sampleMemory().catch(() => undefined), 1000);
  await stack.up().finally(() => clearInterval(sampler));

  const grown = (await stateBytes()) - originalStateBytes;
  t.diagnostic(`the state grew by ${grown} bytes; peak memory in MB: ${JSON.stringify(peaks)}`);
  for (let count = 0; count < 6; count++)
    assert.equal((await requestFromClient(lab, cluster.url("ipv4", "/"))).body.trim(), "large");
  assert.ok(grown < 200_000);
  for (const name of ["pulumi", "pulumi-resource", "node"]) assert.ok(peaks[name]! < MEGABYTES, name);
});
