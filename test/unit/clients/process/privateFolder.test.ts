import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { until } from "../../../../clients/process/poll.ts";
import { temporaryFolder } from "../../../support/folder.ts";

/* While a command runs, the private SSH key for all servers is stored in a temporary file. */

const ROOT = join(import.meta.dirname, "../../../..");
const PROGRAM = `
  const { installSignalHandlers } = require("./clients/process/interruption.ts");
  const { SshClient } = require("./clients/ssh/sshClient.ts");
  installSignalHandlers();
  new SshClient({ sshPrivateKey: "key", sshKnownHosts: [], ssh: {} });
  setInterval(() => {}, 1000);`;

const folder = temporaryFolder();
after(() => folder.remove());

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  test(`a command aborted by ${signal} deletes its temporary SSH key`, async () => {
    const env = { ...process.env, TMPDIR: folder.path };
    const child = spawn(process.execPath, ["--eval", PROGRAM], {
      cwd: ROOT,
      env,
      stdio: "ignore",
    });
    const ended = once(child, "exit");
    const keys = (): string[] => readdirSync(folder.path).filter((name) => name.startsWith("ha-cluster-ssh-"));
    const [name] = await until(
      "the key to be written",
      () => Promise.resolve(keys()),
      ({ length }) => length > 0,
    );
    assert.equal(statSync(join(folder.path, name!)).mode & 0o777, 0o700);
    // Keep signaling: only a second signal aborts, and a quick repeat is ignored as a duplicate from npm.
    await until(
      "the command to exit",
      () => Promise.resolve(child.kill(signal) && child.exitCode === null),
      (runs) => !runs,
    );
    await ended;
    assert.deepEqual(keys(), []);
  });
}

test("a killed command's private folder is deleted after an hour, and those of running commands are kept", () => {
  const ended = spawnSync(process.execPath, ["--eval", ""]).pid;
  const made = (name: string, hours: number): string => {
    const path = join(folder.path, name);
    mkdirSync(path);
    const at = Date.now() / 1000 - hours * 3600;
    utimesSync(path, at, at);
    return name;
  };
  const go = [made(`ha-cluster-x-${ended}-abc123`, 2)];
  const stay = [
    made(`ha-cluster-x-${ended}-def456`, 0.5),
    made(`ha-cluster-x-${process.pid}-def456`, 25),
    made("ha-cluster-x-Ghi789", 2),
    made(`ha-cluster-y-${ended}-abc123`, 2),
  ];
  const env = { ...process.env, TMPDIR: folder.path };
  const program = `require("./clients/process/privateFolder.ts").createPrivateFolder("x")`;
  const { status } = spawnSync(process.execPath, ["--eval", program], {
    cwd: ROOT,
    env,
  });
  assert.equal(status, 0);
  const left = readdirSync(folder.path);
  assert.deepEqual([go.filter((name) => left.includes(name)), stay.filter((name) => !left.includes(name))], [[], []]);
});

test("a running command keeps its folder fresh, for commands in a container that cannot see its process", () => {
  const program = `
    const { statSync, utimesSync } = require("node:fs");
    const { timers } = require("node:test").mock;
    timers.enable({ apis: ["setInterval"] });
    const path = require("./clients/process/privateFolder.ts").createPrivateFolder("z");
    utimesSync(path, 0, 0);
    timers.tick(30 * 60_000);
    process.on("beforeExit", () => (process.exitCode = statSync(path).mtimeMs > 0 ? 0 : 1));`;
  const options = { cwd: ROOT, env: { ...process.env, TMPDIR: folder.path } };
  assert.equal(spawnSync(process.execPath, ["--eval", program], options).status, 0);
});
