import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect } from "node:net";
import { test } from "node:test";
import ssh2 from "ssh2";
import { PooledScripts } from "../../../../clients/ssh/pooledScripts.ts";

test("a server is reached through another load balancer if its own is cut off from it, and a failure is returned", async (t) => {
  const key = ssh2.utils.generateKeyPairSync("ecdsa", { bits: 256 });
  const createServer = (forwards: boolean) =>
    new ssh2.Server({ hostKeys: [key.private] }, (client) => {
      client.on("error", () => undefined).on("authentication", (context) => context.accept());
      client.on("tcpip", (accept, reject) => {
        if (!forwards) {
          reject();
          return;
        }
        const channel = accept();
        channel.pipe(connect(port, "127.0.0.1").on("error", () => undefined)).pipe(channel);
      });
      client.on("session", (acceptSession) =>
        acceptSession().on("exec", (accept, _, { command }) => {
          const channel = accept();
          channel.exit(command.includes("false") ? 1 : 0);
          channel.resume().end("done");
        }),
      );
    });
  // The first one forwards every connection to itself, so it is also the target.
  const [working, cutOff] = [createServer(true), createServer(false)];
  t.after(() => [working, cutOff].forEach((each) => each.close()));
  await once(working.listen(0, "127.0.0.1"), "listening");
  const { port } = working.address() as AddressInfo;
  await once(cutOff.listen(port, "127.0.0.2"), "listening");

  const login = { host: "127.0.0.1", port, user: "jump", hostKey: key.public, privateKey: key.private };
  const proxy = { ...login, host: "127.0.0.2" };
  using scripts = new PooledScripts([
    { name: "lb1", role: "load-balancer", connection: proxy },
    { name: "lb2", role: "load-balancer", connection: login },
    { name: "app", role: "app-server", connection: { ...login, host: "192.0.2.1", proxy } },
  ]);
  assert.deepEqual(await scripts.run("app", "true"), { code: 0, stdout: "done", stderr: "" });
  assert.equal((await scripts.run("app", "false")).code, 1);
  assert.equal((await scripts.run("new", "true")).code, 255);
  assert.deepEqual([scripts.getJumpHost("app"), scripts.getJumpHost("lb1")], ["lb1", undefined]);
});
