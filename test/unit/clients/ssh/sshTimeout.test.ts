import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { test } from "node:test";
import { probeUrl } from "../../../../commands/verify/gather/endpoints.ts";
import { bootTimeoutSeconds } from "../../../../components/machines/replaceFirstHostKey.ts";
import { readSshTimeout } from "../../../../clients/ssh/sshTimeout.ts";
import { withSshAgent } from "../../../../clients/ssh/withSshAgent.ts";
import ssh2 from "ssh2";
import { execOrThrow } from "../../../../clients/process/exec.ts";
import { execInApp } from "../../../../commands/exec/command.ts";
import { printAppLogs } from "../../../../commands/logs/printAppLogs.ts";
import { printAccessLogs } from "../../../../commands/logs/accessLogs.ts";

test("HA_CLUSTER_SSH_TIMEOUT defaults to 5 s and accepts only whole seconds", () => {
  const read = (text: string): number => {
    process.env.HA_CLUSTER_SSH_TIMEOUT = text;
    return readSshTimeout();
  };
  assert.deepEqual(["", "30"].map(read), [5, 30]);
  for (const text of ["0", "-1", "1.5", "30s", "5\nProxyCommand x"])
    assert.throws(() => read(text), /HA_CLUSTER_SSH_TIMEOUT/);
});

test("HA_CLUSTER_SSH_TIMEOUT also limits the URL checks of `verify`", async (t) => {
  const server = createServer((_, response) => setTimeout(() => response.end(), 1500)).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  process.env.HA_CLUSTER_SSH_TIMEOUT = "1";
  assert.deepEqual(await probeUrl(url), { url, error: "ETIMEDOUT" });
  process.env.HA_CLUSTER_SSH_TIMEOUT = "60";
  assert.deepEqual(await probeUrl(url), { url, status: 200 });
});

test("HA_CLUSTER_SSH_TIMEOUT can extend the wait for a booting server, but not shorten it", () => {
  process.env.HA_CLUSTER_SSH_TIMEOUT = "1";
  assert.equal(bootTimeoutSeconds(), 270);
  process.env.HA_CLUSTER_SSH_TIMEOUT = "60";
  assert.equal(bootTimeoutSeconds(), 600);
});

test("`exec` and `logs`, which connect like `ssh`, give up on a silent server after HA_CLUSTER_SSH_TIMEOUT", async (t) => {
  const server = createTcpServer((socket) => socket.resume().on("error", () => undefined)).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const sshAccess = {
    ssh: { app: `ssh -p ${(server.address() as AddressInfo).port} debian@127.0.0.1` },
    sshPrivateKey: ssh2.utils.generateKeyPairSync("ecdsa", { bits: 256 }).private,
    sshKnownHosts: [],
  };
  process.env.HA_CLUSTER_SSH_TIMEOUT = "1";
  const settings = await withSshAgent(sshAccess, (ssh) => execOrThrow("ssh", ["-G", ...ssh.sshArguments("app")]));
  assert.match(settings, /^connecttimeout 1$/m);

  const errors = t.mock.method(console, "error", () => undefined);
  const access = { servers: [{ name: "app", files: [] }], sshAccess };
  await assert.rejects(execInApp(access, ["true"]), /no selected server is reachable/);
  assert.equal(await printAppLogs(access, {}), false);
  assert.equal(await printAccessLogs(access.servers, sshAccess, {}), false);
  assert.deepEqual(
    errors.mock.calls.map(({ arguments: [text] }) => String(text).includes("timed out")),
    [true, true, true],
  );
});
