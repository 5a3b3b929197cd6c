import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, beforeEach, test } from "node:test";
import { ROOT } from "../../../../clients/lab/paths";
import { until } from "../../../../clients/poll";
import { temporaryFolder } from "../../../support/folder";

const folder = temporaryFolder();
after(() => folder.remove());
const run = join(folder.path, "run");
const order = join(run, "notify-VG_1");

/** The scripts as they are, but for where they write; `ip` and `logger` are ours. */
for (const name of ["notify.sh", "vips.sh"]) {
  const text = readFileSync(join(ROOT, "core", "scripts", "keepalived", name), "utf8");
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

/** Moves the VIPs here, or away. */
function hold(held: boolean): void {
  writeFileSync(join(run, "held"), held ? "2: eth0 inet 203.0.113.100/32\n" : "");
}

async function notify(state: string): Promise<void> {
  const script = spawn("sh", [join(folder.path, "notify.sh"), "GROUP", "VG_1", state, "100"], {
    env: { ...process.env, PATH: `${folder.path}:${process.env["PATH"]!}` },
    stdio: ["ignore", "inherit", "inherit"],
  });
  assert.deepEqual(await once(script, "exit"), [0, null]);
}

/** Which state is kept, and whether as master. */
function kept(): [state: string, master: boolean] {
  return [readFileSync(join(run, "group-VG_1"), "utf8").trim(), existsSync(join(run, "master"))];
}

/** As if the last notify that was kept had been started after those that follow. */
function startLater(): void {
  const [ticks, pid] = readFileSync(order, "utf8").trim().split(" ").map(Number);
  writeFileSync(order, `${ticks! + 1_000_000} ${pid!}\n`);
}

test("a MASTER that comes when the VIPs have left again changes nothing, whichever was started first", async () => {
  hold(false);
  await notify("BACKUP");
  await notify("MASTER");
  assert.deepEqual(kept(), ["BACKUP", false]);
  startLater();
  await notify("MASTER");
  assert.deepEqual(kept(), ["BACKUP", false]);
});

test("a MASTER that was started before the BACKUP that it follows counts, when the VIPs are here", async () => {
  hold(false);
  await notify("BACKUP");
  startLater();
  hold(true);
  await notify("MASTER");
  assert.deepEqual(kept(), ["MASTER", true]);
});

test("a MASTER whose VIPs are only about to come counts", async () => {
  hold(false);
  const told = notify("MASTER");
  await until("the first look for them", () => Promise.resolve(existsSync(join(run, "asked"))), Boolean, { every: 10 });
  hold(true);
  await told;
  assert.deepEqual(kept(), ["MASTER", true]);
});

test("the last 200 states are remembered, and a disk that takes none keeps nobody from serving", async () => {
  hold(false);
  const history = join(folder.path, "failovers");
  writeFileSync(history, Array.from({ length: 200 }, (_, index) => `${index}\n`).join(""));
  await notify("FAULT");
  await notify("BACKUP");
  const lines = readFileSync(history, "utf8").trimEnd().split("\n");
  assert.deepEqual([lines.length, lines[0]], [200, "2"]);
  assert.match(lines.slice(-2).join("\n"), /^\d{4}-\d\d-\d\dT[\d:]{8}Z VG_1 FAULT\n\S+ VG_1 BACKUP$/);
  mkdirSync(`${history}.new`);
  await notify("FAULT");
  assert.deepEqual(kept(), ["FAULT", false]);
  rmSync(`${history}.new`, { recursive: true });
});

test("without VIPs, the state counts whose notify was started last", async () => {
  hold(false);
  await notify("FAULT");
  await notify("BACKUP");
  assert.deepEqual(kept(), ["BACKUP", false]);
  startLater();
  await notify("FAULT");
  assert.deepEqual(kept(), ["BACKUP", false]);
});
