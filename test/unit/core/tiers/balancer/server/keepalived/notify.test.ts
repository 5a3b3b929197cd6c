import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, beforeEach, test } from "node:test";
import { ROOT } from "../../../../../../../dev/harness/lab/paths.ts";
import { until } from "../../../../../../../clients/process/poll.ts";
import { temporaryFolder } from "../../../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());
const run = join(folder.path, "run");
const orderFile = join(run, "notify-VG_1");

// Copies the real scripts with their paths redirected to the temporary folder. `ip` and `logger` are stubs.
for (const name of ["notify.sh", "vips.sh"]) {
  const text = readFileSync(join(ROOT, "core/tiers/balancer/server/keepalived", name), "utf8");
  const moved = text.replaceAll("/run/ha-cluster", run).replaceAll(/\/(etc|var\/lib)\/ha-cluster/g, folder.path);
  writeFileSync(join(folder.path, name), moved, { mode: 0o755 });
}
writeFileSync(join(folder.path, "vips"), "eth0 203.0.113.100/32\n");
writeFileSync(join(folder.path, "ip"), `#!/bin/sh\ncat ${run}/held\n: >${run}/asked\n`, { mode: 0o755 });
writeFileSync(join(folder.path, "logger"), "#!/bin/sh\n", { mode: 0o755 });

beforeEach(() => {
  rmSync(run, { recursive: true, force: true });
  mkdirSync(run);
});

/** Sets whether the `ip` stub reports the VIPs on this server. */
function setVipsHeld(held: boolean): void {
  writeFileSync(join(run, "held"), held ? "2: eth0 inet 203.0.113.100/32\n" : "");
}

async function notify(state: string): Promise<void> {
  const script = spawn("sh", [join(folder.path, "notify.sh"), "GROUP", "VG_1", state, "100"], {
    env: { ...process.env, PATH: `${folder.path}:${process.env["PATH"]!}` },
    stdio: ["ignore", "inherit", "inherit"],
  });
  assert.deepEqual(await once(script, "exit"), [0, null]);
}

/** Reads the recorded VRRP state, and whether the master marker exists. */
function readRecordedState(): [state: string, master: boolean] {
  return [readFileSync(join(run, "group-VG_1"), "utf8").trim(), existsSync(join(run, "master"))];
}

/** Makes the last recorded notification appear to have started after the ones that follow. */
function postdateLastNotification(): void {
  const [ticks, pid] = readFileSync(orderFile, "utf8").trim().split(" ").map(Number);
  writeFileSync(orderFile, `${ticks! + 1_000_000} ${pid!}\n`);
}

test("a MASTER notification is ignored if the VIPs have already left, regardless of start order", async () => {
  setVipsHeld(false);
  await notify("BACKUP");
  await notify("MASTER");
  assert.deepEqual(readRecordedState(), ["BACKUP", false]);
  postdateLastNotification();
  await notify("MASTER");
  assert.deepEqual(readRecordedState(), ["BACKUP", false]);
});

test("an out-of-order MASTER notification is recorded if the server holds the VIPs", async () => {
  setVipsHeld(false);
  await notify("BACKUP");
  postdateLastNotification();
  setVipsHeld(true);
  await notify("MASTER");
  assert.deepEqual(readRecordedState(), ["MASTER", true]);
});

test("a MASTER notification is recorded if the VIPs arrive shortly afterwards", async () => {
  setVipsHeld(false);
  const told = notify("MASTER");
  await until("notify.sh to check for the VIPs", () => Promise.resolve(existsSync(join(run, "asked"))), Boolean, {
    intervalMs: 10,
  });
  setVipsHeld(true);
  await told;
  assert.deepEqual(readRecordedState(), ["MASTER", true]);
});

test("the history keeps the last 200 states, and a failure to write it does not block a state change", async () => {
  setVipsHeld(false);
  const history = join(folder.path, "failovers");
  writeFileSync(history, Array.from({ length: 200 }, (_, index) => `${index}\n`).join(""));
  await notify("FAULT");
  await notify("BACKUP");
  const lines = readFileSync(history, "utf8").trimEnd().split("\n");
  assert.deepEqual([lines.length, lines[0]], [200, "2"]);
  assert.match(lines.slice(-2).join("\n"), /^\d{4}-\d\d-\d\dT[\d:]{8}Z VG_1 FAULT\n\S+ VG_1 BACKUP$/);
  mkdirSync(`${history}.new`);
  await notify("FAULT");
  assert.deepEqual(readRecordedState(), ["FAULT", false]);
  rmSync(`${history}.new`, { recursive: true });
});

test("without VIPs, the notification that started last determines the state", async () => {
  setVipsHeld(false);
  await notify("FAULT");
  await notify("BACKUP");
  assert.deepEqual(readRecordedState(), ["BACKUP", false]);
  postdateLastNotification();
  await notify("FAULT");
  assert.deepEqual(readRecordedState(), ["BACKUP", false]);
});
