import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { exec } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { quoteForShell } from "../../../core/base/shell.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { toOpenSshPrivateKey } from "../../../core/secrets/openssh.ts";
import type { AppServerAccess } from "../../../commands/shared/appServers.ts";
import type { AppLogOptions } from "../../../commands/logs/printAppLogs.ts";
import { temporaryFolder } from "../../support/folder.ts";
import {
  addBalancerAddresses,
  allowSampleApp,
  type App,
  APP_GROUP,
  appFiles,
  bootApp,
  pushApp,
} from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

const NODES = APP_GROUP.slice(0, 2).map((node): App => ({
  ...node,
  environment: [["GREETING", "hello $world"]],
  workers: [["echo", "tail -F /dev/shm/lines 2>/dev/null"]],
}));

const folder = temporaryFolder();
const clientTemporaryFolder = join(folder.path, "tmp");
const machines: Machine[] = [];
let site: Site;
let clientNamespace: string;

before(async () => {
  site = Site.open();
  const { publicKey, privateKey } = new DerivedSecrets("of-the-tests-9xQ7-32-long-Lm4P-fGh2").clientKey(1);
  const sshAccess: AppServerAccess["sshAccess"] = {
    ssh: {},
    sshKnownHosts: [],
    sshPrivateKey: toOpenSshPrivateKey(privateKey),
  };
  for (const [index, node] of NODES.entries()) {
    const machine = await bootApp(site, `app${index + 1}`, node);
    machines.push(machine);
    await allowSampleApp(machine);
    assertDone(await pushApp(machine, node));
    const hostKey = await machine.output(`set -e
      ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key; systemctl start ssh
      useradd -m -s /bin/bash debian; mkdir ~debian/.ssh; echo '${publicKey}' >~debian/.ssh/authorized_keys
      echo 'debian ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/debian; echo "127.0.1.1 $(hostname)" >>/etc/hosts
      cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`);
    sshAccess.ssh[machine.name] = `ssh debian@${node.internal}`;
    sshAccess.sshKnownHosts.push(`${node.internal} ${hostKey}`);
  }
  clientNamespace = addBalancerAddresses(site);
  const servers = machines.map(({ name }) => ({ name, files: appFiles(NODES[0]!) }));
  writeFileSync(join(folder.path, "access"), JSON.stringify({ servers, sshAccess }));
  mkdirSync(clientTemporaryFolder);
});
after(() => {
  site.close();
  folder.remove();
});

/** Returns a shell command that runs `exec` with the given arguments, or `logs` with the given options. */
function clientCommand(request: string[] | AppLogOptions): string {
  const script = join(import.meta.dirname, "../harness/appClient.ts");
  const words = [process.execPath, script, folder.path, JSON.stringify(request)];
  return `exec ip netns exec ${clientNamespace} ${words.map(quoteForShell).join(" ")}`;
}

const runClient = (request: string[] | AppLogOptions, input = "") =>
  exec("sh", ["-c", clientCommand(request)], { input });

function startShell(command: string) {
  const child = spawn("sh", ["-c", command], { timeout: 120_000 });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data: Buffer) => (output += data.toString()));
  return {
    child,
    exitCode: once(child, "close").then(([code]) => code as number),
    waitForOutput: (pattern: RegExp) =>
      until(
        pattern.source,
        () => Promise.resolve(output),
        (text) => pattern.test(text),
        { seconds: 60 },
      ),
  };
}

async function assertNothingLeft(processPattern: string): Promise<void> {
  for (const machine of machines)
    await until(
      "the remote processes to exit",
      () => machine.run(`pgrep -af '${processPattern}'`),
      ({ code }) => code === 1,
    );
  assert.equal(runSyncOrThrow("ip", "netns", "pids", clientNamespace), "");
  assert.deepEqual(readdirSync(clientTemporaryFolder), []);
}

async function logFromWorker(machine: Machine, line: string): Promise<void> {
  await machine.run("cat >>/dev/shm/lines", `${line}\n`);
  await until(
    "the journal entry",
    () => machine.output("journalctl -a -o cat -u app-worker-echo"),
    (text) => text.endsWith(line.slice(-3)),
  );
}

test("exec passes on the environment, literal arguments, the three streams and the exit code", async () => {
  const args = ["$GREETING", "${GREETING}", "$$", "%h", 'it\'s "a" \\n *', "", ";", "--help", "é\n"];
  const script = 'id -un; pwd; echo "$GREETING, $DATABASE_PASSWORD"; cat; printf "<%s>" "$@"; echo oops >&2; exit 7';
  assert.deepEqual(await runClient(["sh", "-c", script, "sh", ...args], "input\r\n"), {
    code: 7,
    stdout: `www-data\n/srv/app/releases/sample\nhello $world, a password of the tests\ninput\r\n<${args.join("><")}>`,
    stderr: "oops\n",
  });
  assert.equal((await runClient(["no-such-command"])).code, 127);
  assert.equal((await runClient(["sh", "-c", "kill $$"])).code, 143);
});

test("the arguments of exec appear nowhere in the journal", async () => {
  assert.equal((await runClient(["echo", "confidential"])).stdout, "confidential\n");
  const journal = await machines[0]!.output("journalctl --sync; journalctl --all -o export");
  assert.match(journal, /COMMAND=.*exec-over-ssh/);
  assert.ok(!journal.includes("confidential"));
});

test("exec does not repeat a command that exits with the code of an SSH failure", async () => {
  assert.deepEqual(await runClient([], "echo once; exit 255"), { code: 255, stdout: "once\n", stderr: "" });
});

test("exec opens a shell on a terminal, where Ctrl-C ends only the foreground command", async () => {
  const { child, exitCode, waitForOutput } = startShell(
    `exec script -qec ${quoteForShell(clientCommand([]))} /dev/null`,
  );
  await waitForOutput(/www-data@app1/);
  child.stdin.write("sh -c 'tty; exec sleep 600'\n");
  await waitForOutput(/\/dev\/pts\/\d/);
  child.stdin.write("\x03");
  await waitForOutput(/\^C[^]*www-data@app1/);
  child.stdin.write("exit 5\n");
  assert.equal(await exitCode, 5);
});

test("interrupting exec stops the remote command", async () => {
  const { child, exitCode, waitForOutput } = startShell(clientCommand(["sh", "-c", "echo started; sleep 600"]));
  await waitForOutput(/started/);
  child.kill("SIGINT");
  assert.equal(await exitCode, 130);
  await assertNothingLeft("[s]leep 600|[t]ail --pid");
});

test("logs merges the servers' lines by time, and applies --lines and --since", async () => {
  const readLogs = async (options: AppLogOptions) => {
    const { code, stdout, stderr } = await runClient(options);
    assert.equal(code, 0, stderr);
    return stdout.replaceAll(/ \d{4}-\S+Z /g, " ");
  };
  const since = new Date().toISOString();
  for (const [index, line] of ["one", "two", "\x1b[31m\x07three", "four"].entries())
    await logFromWorker(machines[index % 2]!, line);
  const lastTwo = "app1 worker-echo: three\napp2 worker-echo: four\n";
  assert.equal(await readLogs({ since, lines: 9 }), `app1 worker-echo: one\napp2 worker-echo: two\n${lastTwo}`);
  assert.equal(await readLogs({ since: "1h", lines: 1 }), lastTwo);
  assert.match(await readLogs({}), /^app2 app: .*Listening at/m);
  assert.match((await runClient({ since: "never" })).stderr, /Cannot read the logs of app1: .*never/);
});

test("logs --follow prints new lines, and leaves nothing running after Ctrl-C or a closed pipe", async () => {
  const interrupted = startShell(clientCommand({ follow: true }));
  const piped = startShell(clientCommand({ follow: true }));
  for (const client of [interrupted, piped]) await client.waitForOutput(/three[^]*four|four[^]*three/);
  piped.child.stdout.destroy();
  await logFromWorker(machines[1]!, "five");
  await interrupted.waitForOutput(/app2 \S+ worker-echo: five/);
  interrupted.child.kill("SIGINT");
  assert.deepEqual([await interrupted.exitCode, await piped.exitCode], [130, 0]);
  await assertNothingLeft("[j]ournalctl");
});

test("both commands report a server that has lost power, and use the other one", async () => {
  machines[0]!.powerOff();
  const [command, logs] = await Promise.all([runClient(["hostname"]), runClient({ lines: 1 })]);
  assert.deepEqual([command.code, command.stdout, logs.code], [0, "app2\n", 1]);
  assert.match(command.stderr, /^Cannot connect to app1: /);
  assert.match(logs.stderr, /^Cannot read the logs of app1: /);
  assert.match(logs.stdout, /^app2 \S+ worker-echo: five\n$/);
});
