import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { after, afterEach, describe, test } from "node:test";
import { exec } from "../../../../../clients/process/exec.ts";
import { ROOT } from "../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../support/folder.ts";

const runSocketClient = async (...args: (string | number)[]): Promise<[code: number, said: string]> => {
  const { code, stdout, stderr } = await exec("sh", [join(ROOT, "core/push/server/ask.sh"), ...args.map(String)]);
  return [code, (stdout + stderr).trim()];
};

describe("the socket client ask.sh", () => {
  const folder = temporaryFolder();
  const servers: Server[] = [];
  afterEach(() => servers.splice(0).forEach((server) => server.close()));
  after(() => folder.remove());

  async function listening(
    where: { host: string } | { path: string },
    meet: (socket: Socket) => void,
  ): Promise<number> {
    const server = createServer((socket) => meet(socket.on("error", () => undefined).resume()));
    servers.push(server.listen("host" in where ? { ...where, port: 0 } : where));
    await once(server, "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Responds with the client's address, the request line and the Host header. */
  const answer = (status: string) => (socket: Socket) =>
    socket.once("data", (request) => {
      const [line, host] = request.toString().split("\r\n");
      socket.end(`HTTP/1.0 ${status}\r\n\r\n${socket.remoteAddress} ${line} ${host}`);
    });
  const LOOPBACK = { host: "127.0.0.1" };

  test("unix: prints the response or the connection error", async () => {
    const path = join(folder.path, "socket");
    assert.deepEqual(await runSocketClient("unix", path, "show info"), [
      1,
      `cannot connect to ${path}: No such file or directory`,
    ]);
    await listening({ path }, (socket) => socket.once("data", (line) => socket.end(`was asked: ${line.toString()}`)));
    assert.deepEqual(await runSocketClient("unix", path, "show info", 30), [0, "was asked: show info"]);
  });

  test("http: prints the body for an address or a host name, and fails unless the status is 200", async () => {
    const port = await listening(LOOPBACK, answer("200 OK"));
    for (const host of ["127.0.0.1", "localhost"])
      assert.deepEqual(await runSocketClient("http", host, port, "/a", 30), [
        0,
        `127.0.0.1 GET /a HTTP/1.0 Host: ${host}:${port}`,
      ]);
    const [code, said] = await runSocketClient(
      "http",
      "127.0.0.1",
      await listening(LOOPBACK, answer("503 Away")),
      "/",
      30,
    );
    assert.deepEqual([code, said.slice(0, 17)], [1, "HTTP/1.0 503 Away"]);
  });

  test("status: connects from the given source address, and fails if that address is unavailable", async () => {
    const from: unknown[] = [];
    const port = await listening(LOOPBACK, (socket) => from.push(socket.remoteAddress, answer("404 No")(socket)));
    assert.deepEqual(await runSocketClient("status", "127.0.0.1", port, "/", 30, "127.0.0.9"), [0, "404"]);
    assert.equal(from[0], "127.0.0.9");
    for (const source of ["198.51.100.254", "::1"])
      assert.match(
        (await runSocketClient("status", "127.0.0.1", port, "/", 30, source)).join(" "),
        /^1 none: cannot connect/,
      );
  });

  test("tcp distinguishes open from closed ports, and greets detects whether the server sends a greeting", async () => {
    const [mute, greeting] = [await listening(LOOPBACK, () => 0), await listening(LOOPBACK, (s) => s.end("hello"))];
    assert.deepEqual(await runSocketClient("tcp", "127.0.0.1", mute, 30), [0, "open"]);
    assert.deepEqual(await runSocketClient("greets", "127.0.0.1", greeting, 30), [0, ""]);
    assert.deepEqual(await runSocketClient("greets", "127.0.0.1", mute, 1), [1, ""]);
    assert.match(
      (await runSocketClient("http", "127.0.0.1", mute, "/", 1)).join(" "),
      /^1 no answer from .* within 1 s$/,
    );
    servers.pop()!.close();
    assert.deepEqual(await runSocketClient("tcp", "127.0.0.1", greeting, 30), [0, "closed"]);
    assert.match((await runSocketClient("http", "127.0.0.1", greeting, "/", 30))[1], /: Connection refused$/);
  });
});
