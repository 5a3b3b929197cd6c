import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { lab } from "../harness/support.ts";
import { stackWithStorage } from "./stacks.ts";

export const DATA_NODES = ["test-storage-dc1", "test-storage-dc2"] as const;
export const STORAGE_NODES = [...DATA_NODES, "test-storage-dc3"];
export const APP_SERVERS = ["test-app-dc1-1", "test-app-dc2-1"] as const;
export const UPLOADS = "/srv/app/current/uploads";
export const IS_PRIMARY = "grep ro:Primary/ /proc/drbd";

/** Builds the cluster, unless an earlier test file has left it. */
export async function deployOnEmulatedServers(file: StackFile, folder: string): Promise<Stack> {
  await execOrThrow(LAB_SCRIPT, ["up", "--qemu"], { timeout: 1_800_000 });
  // Delete the volumes of an earlier run.
  for (const { ID } of await lab.queryOpenStack<{ ID: string }[]>("volume", "list", "--status", "available"))
    await lab.runOpenStackCommand("volume", "delete", ID);
  return ensureDeployed(file, folder);
}

export async function deployStorage(folder: string): Promise<Stack> {
  const stack = await deployOnEmulatedServers(stackWithStorage(), folder);
  await disableCloudInit();
  return stack;
}

/** cloud-init takes most of an emulated server's boot time, and has nothing to do after the first boot. */
export async function disableCloudInit(): Promise<void> {
  await Promise.all(STORAGE_NODES.map((node) => lab.sshOrThrow(node, "touch /etc/cloud/cloud-init.disabled; sync")));
}

/** Writes random files to the shared folder, and returns their checksums. */
export async function writeTestFiles(): Promise<string> {
  await lab.sshOrThrow(
    APP_SERVERS[0],
    `mkdir -p ${UPLOADS}/data && cd ${UPLOADS}/data && head -c 8M /dev/urandom | split -b 500K - 'é file ' && sync`,
  );
  const checksums = await readChecksums();
  assert.equal(checksums.trim().split("\n").length, 17);
  return checksums;
}

export function readChecksums(): Promise<string> {
  return lab.sshOrThrow(
    APP_SERVERS[1],
    `echo 1 >/proc/sys/vm/drop_caches; cd ${UPLOADS} && find data -type f -exec sha256sum {} + | sort`,
  );
}

export function readBootId(node: string): Promise<string> {
  return lab.sshOrThrow(node, "cat /proc/sys/kernel/random/boot_id");
}

export async function listIds(kind: "server" | "volume"): Promise<string[]> {
  return (await lab.queryOpenStack<{ ID: string }[]>(kind, "list")).map(({ ID }) => ID);
}

/**
 * Runs `action` while QEMU limits a data node's volume to these bytes per second. Requests over the limit wait in QEMU,
 * so the rest of the server keeps running. The limit outlasts a reset.
 */
export async function withThrottledVolume(
  node: string,
  { read, write }: { read: number; write: number },
  action: () => Promise<void>,
): Promise<void> {
  const { id } = await lab.queryOpenStack<{ id: string }>("server", "show", node);
  const throttle = (...limits: number[]) =>
    execOrThrow("/usr/bin/python3", [join(import.meta.dirname, "throttle_volume.py"), id, ...limits.map(String)], {
      env: { ...process.env, PYTHONPATH: dirname(LAB_SCRIPT) },
    });
  await throttle(read, write);
  await action().finally(() => throttle(0, 0));
}

/** Polls a script on an emulated server until it succeeds. Each login is expensive, so the interval is long. */
export async function waitOnServer(server: string, script: string): Promise<void> {
  await until(
    `\`${script}\` to succeed on ${server}`,
    () => lab.ssh(server, script),
    ({ code }) => code === 0,
    { seconds: 480, intervalMs: 8000 },
  );
}

/** Waits until the storage could survive the next fault, and returns the names of the data nodes. */
export async function waitForRedundancy(): Promise<{ primary: string; secondary: string }> {
  const [first, second] = DATA_NODES;
  await waitOnServer(
    first,
    `grep UpToDate/UpToDate /proc/drbd && crm_mon -1 --include=bans | tee /run/status && ! grep drbd-fence /run/status &&
      grep 'Online: . ${STORAGE_NODES.join(" ")} ' /run/status && grep 'storage-mon.*Started' /run/status`,
  );
  const isFirstPrimary = (await lab.sshOrThrow(first, "cat /proc/drbd")).includes("ro:Primary/");
  return isFirstPrimary ? { primary: first, secondary: second } : { primary: second, secondary: first };
}

/** Waits until the client of {@link withFsyncWriter} makes progress, as seen from the other application server. */
export function waitForWrites(): Promise<void> {
  const count = `timeout -s KILL 50 wc -l ${UPLOADS}/writes`;
  return waitOnServer(APP_SERVERS[1], `a=$(${count}) && sleep 2 && b=$(${count}) && [ "$a" != "$b" ]`);
}

/**
 * Runs `action` while a client holds a lock and writes with fsync. Asserts that the client gets no error, keeps its lock
 * and loses no acknowledged write, and that the data nodes are never primary at the same time.
 */
export async function withFsyncWriter(t: TestContext, action: () => Promise<unknown>): Promise<void> {
  const [writer, reader] = APP_SERVERS;
  await lab.sshWithInput(
    writer,
    `cat >/run/writer.py; systemctl stop writer; systemd-run --unit=writer --collect --uid=www-data \
      -p StandardOutput=truncate:/run/writer.out python3 /run/writer.py ${UPLOADS}/writes`,
    readFileSync(join(import.meta.dirname, "fsync_writer.py"), "utf8"),
  );
  const abort = new AbortController();
  t.after(() => abort.abort());
  const watches = DATA_NODES.map((node) => recordPrimaryPeriods(node, abort.signal));
  await waitForWrites();
  await action();
  await waitForRedundancy();
  await waitForWrites();
  abort.abort();

  const [first, second] = (await Promise.all(watches)) as [Period[], Period[]];
  assert.ok(first.length + second.length > 0, "no primary was observed");
  assert.deepEqual(
    first.filter((a) => second.some((b) => a.from < b.to && b.from < a.to)),
    [],
    "two primaries",
  );
  assert.equal((await lab.ssh(reader, `flock -n -E 42 9 9>>${UPLOADS}/writes`)).code, 42, "the lock was lost");
  const output = await lab.sshOrThrow(writer, "systemctl stop writer; cat /run/writer.out");
  const { acknowledged, stall } = JSON.parse(output) as { acknowledged: number; stall: number };
  const stored = await lab.sshOrThrow(reader, `dd if=${UPLOADS}/writes iflag=direct bs=1M status=none`);
  assert.equal(stored, Array.from({ length: acknowledged }, (_, index) => `${index}\n`).join(""));
  t.diagnostic(`stall ${stall} s; all ${acknowledged} acknowledged writes are stored`);
}

interface Period {
  from: number;
  to: number;
}

/** Samples a node's DRBD role twice a second, and reconnects after a reset. Returns the periods in which it was primary. */
async function recordPrimaryPeriods(node: string, signal: AbortSignal): Promise<Period[]> {
  const periods: Period[] = [];
  const sampler = `perl -e '$| = 1; for (;;) { open F, "/proc/drbd"; print scalar(grep /ro:Primary/, <F>), "\\n"; select undef, undef, undef, 0.5 }'`;
  while (!signal.aborted) {
    const child = spawn(LAB_SCRIPT, ["ssh", "--project", lab.project, node, sampler], {
      signal,
      stdio: ["ignore", "pipe", "ignore"],
    });
    const silence = setTimeout(() => child.kill(), 30_000);
    let current: Period | undefined;
    createInterface(child.stdout).on("line", (isPrimary) => {
      silence.refresh();
      if (isPrimary !== "1") current = undefined;
      else if (current) current.to = Date.now();
      else periods.push((current = { from: Date.now(), to: Date.now() }));
    });
    await once(child, "exit").then(
      () => sleep(8000),
      () => undefined,
    );
    clearTimeout(silence);
  }
  return periods;
}
