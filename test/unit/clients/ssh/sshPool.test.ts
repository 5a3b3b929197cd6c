import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import ssh2 from "ssh2";
import { keepProcessAlive, SshPool } from "../../../../clients/ssh/sshPool.ts";

test("another load balancer stands in for a broken jump host, which is then not tried first", async (t) => {
  const key = ssh2.utils.generateKeyPairSync("ecdsa", { bits: 256 });
  // This server is both the stand-in and the target.
  const server = new ssh2.Server({ hostKeys: [key.private] }, (client) => {
    client.on("error", () => undefined).on("authentication", (context) => context.accept());
    client.on("tcpip", (accept) => {
      const channel = accept();
      channel.pipe(connect(port, "127.0.0.1").on("error", () => undefined)).pipe(channel);
    });
    client.on("session", (acceptSession) =>
      acceptSession().on("exec", (accept, _, { command }) => {
        const channel = accept();
        channel.exit(0);
        channel.resume().end(command);
      }),
    );
  });
  let attempts = 0;
  const broken = createServer((socket) => {
    attempts++;
    socket.resetAndDestroy();
  });
  t.after(() => [server, broken].forEach((each) => each.close()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  await once(broken.listen(port, "127.0.0.2"), "listening");

  const login = { host: "127.0.0.1", port, user: "jump", hostKey: key.public, privateKey: key.private };
  const proxy = { ...login, host: "127.0.0.2" };
  using pool = new SshPool([proxy, login].map((connection) => ({ name: "lb", role: "load-balancer", connection })));
  for (const user of ["ann", "bob"])
    assert.equal(await keepProcessAlive(pool.run({ ...login, user, proxy }, "true")), "sudo -n true");
  assert.equal(attempts, 1);
});
