import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../../../clients/process/poll.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import {
  checkLockHolder,
  inspectLocalProcesses,
  parseStackLocks,
  describeStackLock,
  type LocalProcesses,
} from "../../../../commands/recover/lock.ts";

const LOCK_ERROR = `error: the stack is currently locked by 1 lock(s). Either wait for the other process(es) to end or delete the lock file with \`pulumi cancel\`.
  file:///srv/state/.pulumi/locks/organization/ha-cluster/acme/6ab.json?no_tmp_dir=true: created by ann@admin1 (pid 19871) at 2026-11-27T22:16:07Z`;

/** When the lock in the error message above was taken, in Unix seconds. */
const LOCKED_AT = Date.parse("2026-11-27T22:16:07Z") / 1000;

const engine = (...numbers: number[]): LocalProcesses["engines"][number] => ({ numbers, startedAt: LOCKED_AT - 1 });

test("parses Pulumi's lock error, and determines whether the lock holder is still running", () => {
  const lock = { user: "ann", host: "admin1", pid: 19871, since: "2026-11-27T22:16:07Z" };
  assert.deepEqual(parseStackLocks(LOCK_ERROR), [lock]);
  assert.deepEqual(parseStackLocks("error: no stack named 'acme' found"), []);
  const here: LocalProcesses = {
    host: "admin1",
    user: "ann",
    areAllProcessesVisible: true,
    engines: [engine(7, 3), engine(19872)],
  };
  assert.equal(checkLockHolder(lock, here), "gone");
  assert.equal(
    checkLockHolder(lock, { ...here, engines: [engine(31, 19871)] }),
    "works",
    "the PID inside a container also matches",
  );
  const later = { numbers: [19871], startedAt: LOCKED_AT + 5 };
  assert.equal(checkLockHolder(lock, { ...here, engines: [later] }), "another");
  assert.equal(checkLockHolder(lock, { ...here, engines: [later, engine(31, 19871)] }), "works");
  assert.equal(
    checkLockHolder(lock, { ...here, engines: [{ ...later, startedAt: NaN }] }),
    "works",
    "a process with an unknown start time may hold the lock",
  );
  for (const blind of [{ host: "admin2" }, { user: "bob" }, { areAllProcessesVisible: false }])
    assert.equal(checkLockHolder(lock, { ...here, ...blind }), "unseen", JSON.stringify(blind));
  assert.match(
    describeStackLock(lock, "works", true),
    /^ann on admin1 \(pid 19871\).* since 2026-11-27T22:16:07Z, and that Pulumi process is still running\. Wait/,
  );
  assert.match(describeStackLock(lock, "gone", false), /that process has exited\. Removing the lock/);
  assert.match(
    describeStackLock(lock, "unseen", false),
    /`ps -p 19871` on admin1 shows no Pulumi process, rerun this command with --unlock/,
  );
  assert.match(
    describeStackLock(lock, "another", false),
    /started later\. If it is not working on this stack, .* --unlock/,
  );
  for (const holder of ["unseen", "another"] as const)
    assert.match(describeStackLock(lock, holder, true), /Removing the lock because of --unlock/);
});

test("finds the lock holder among this machine's real processes", async () => {
  const folder = temporaryFolder();
  const engine = join(folder.path, "pulumi");
  copyFileSync("/bin/sleep", engine);
  const child = spawn(engine, ["60"]);
  try {
    const now = new Date(Date.now() + 1000).toISOString();
    const mine = { user: userInfo().username, host: hostname(), since: now, pid: child.pid! };
    await until(
      "the fake Pulumi process to start",
      () => Promise.resolve(checkLockHolder(mine)),
      (holder) => holder === "works",
    );
    assert.equal(checkLockHolder({ ...mine, since: new Date(Date.now() - 3_600_000).toISOString() }), "another");
    assert.notEqual(checkLockHolder({ ...mine, pid: process.pid }), "works", "only a Pulumi process can hold the lock");
    assert.equal(checkLockHolder({ ...mine, host: "elsewhere" }), "unseen");
  } finally {
    child.kill("SIGKILL");
    folder.remove();
  }
});

test("on macOS, ps finds a running lock holder, and a stale lock needs --unlock", async (t) => {
  const folder = temporaryFolder();
  t.after(folder.remove);
  copyFileSync("/bin/sleep", join(folder.path, "pulumi"));
  const child = spawn(join(folder.path, "pulumi"), ["60"]);
  t.after(() => child.kill());
  await once(child, "spawn");
  const lock = { user: userInfo().username, host: hostname(), pid: child.pid! };
  const checkLockTakenAt = (time: number) =>
    checkLockHolder({ ...lock, since: new Date(time).toISOString() }, inspectLocalProcesses("darwin"));
  assert.equal(checkLockTakenAt(Date.now()), "works");
  assert.equal(checkLockTakenAt(Date.now() - 60_000), "another");
  child.kill();
  await once(child, "exit");
  assert.equal(checkLockTakenAt(Date.now()), "unseen");
});
