import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { afterEach, beforeEach, describe, test } from "node:test";
import { until } from "../../../../clients/process/poll.ts";
import type { MonitorSpec } from "../../../support/monitors/client.ts";
import { computeWebSocketAccept } from "../../../support/monitors/openConnections.ts";
import type { MonitorSummary } from "../../../support/monitors/lines.ts";
import { ConnectionMonitors } from "../../../support/monitors/monitors.ts";

const CLIENT = join(import.meta.dirname, "../../../support/monitors/client.ts");

describe("HTTP connection monitors", () => {
  let server: Server;
  let monitors: ConnectionMonitors;
  /** The server side of the open connection, which the tests use to break it. */
  let serverSide: { response?: ServerResponse; stream?: Duplex };
  /** Handles requests to `/`. */
  let handleRequest: (request: IncomingMessage, response: ServerResponse) => void;

  beforeEach(async () => {
    serverSide = {};
    handleRequest = (_, response) => response.end("release=1 row=a");
    server = createServer((request, response) => {
      if (request.url !== "/download") {
        handleRequest(request, response);
        return;
      }
      serverSide.response = response;
      let number = 0;
      const writing = setInterval(() => response.write(`${String(++number).padStart(20)}\n`), 10);
      response.on("close", () => clearInterval(writing));
    });
    server.on("upgrade", (request: IncomingMessage, stream: Duplex) => {
      serverSide.stream = stream;
      const accept = computeWebSocketAccept(request.headers["sec-websocket-key"]!);
      stream.write(
        `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`,
      );
      stream.on("error", () => undefined);
      stream.on("data", (chunk: Buffer) => {
        // A chunk holds several frames after this process has stalled.
        for (let rest = chunk; rest.length > 0;) {
          const [mask, end] = [rest.subarray(2, 6), 6 + (rest[1]! & 0x7f)];
          const text = rest.subarray(6, end).map((byte, index) => byte ^ mask[index % 4]!);
          stream.write(Buffer.concat([Buffer.from([0x81, text.length]), text]));
          rest = rest.subarray(end);
        }
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  });
  afterEach(async () => {
    server.closeAllConnections();
    serverSide.stream?.destroy();
    await monitors.stop();
    server.close();
  });

  async function watch(kind: MonitorSpec["kind"], path: string): Promise<void> {
    const { port } = server.address() as AddressInfo;
    const order: MonitorSpec = { witness: kind, kind, url: `http://127.0.0.1:${port}${path}`, contains: "row=a" };
    const args = [CLIENT, JSON.stringify([order])];
    monitors = new ConnectionMonitors().add([kind], [process.execPath, args]);
    await monitors.waitUntilConnected();
  }

  /** Waits until the monitor's summary satisfies the condition. */
  async function waitForSummary(what: string, fits: (seen: MonitorSummary) => boolean): Promise<MonitorSummary> {
    const [seen] = await until(
      what,
      () => Promise.resolve(monitors.seen),
      ([each]) => fits(each!),
    );
    return seen!;
  }

  /** Breaks the connection, waits for the monitor to reconnect, and returns the reported error. */
  async function breakConnection(how: () => void): Promise<string> {
    const began = Date.now();
    how();
    const { breaks, beats } = await waitForSummary(
      "a break followed by a reconnect",
      (seen) => seen.breaks[0]?.away !== undefined,
    );
    assert.equal(breaks.length, 1);
    assert.ok(breaks[0]!.at >= began && breaks[0]!.at <= Date.now());
    await waitForSummary("responses after the reconnect", (seen) => seen.beats > beats);
    return breaks[0]!.error;
  }

  test("an undisturbed connection reports no failures", async () => {
    await watch("download", "/download");
    await waitForSummary("fifty lines", ({ beats }) => beats >= 50);
    const [seen] = await monitors.stop();
    assert.deepEqual([seen!.breaks, seen!.refused, seen!.renewed], [[], [], 0]);
  });

  for (const [what, how, expectedError] of [
    ["reset", (response: ServerResponse) => response.destroy(), /^aborted|ECONNRESET$/],
    ["ended", (response: ServerResponse) => response.end(), /^ended after line \d+$/],
    ["missing a line", (response: ServerResponse) => response.write("7000\n"), /^line 7000 after line \d+$/],
  ] as const) {
    test(`a download that is ${what} counts as broken`, async () => {
      await watch("download", "/download");
      assert.match(await breakConnection(() => how(serverSide.response!)), expectedError);
    });
  }

  for (const [what, how, expectedError] of [
    ["ended", (stream: Duplex) => stream.end(), /^closed after \d+ texts$/],
    ["closed by a frame", (stream: Duplex) => stream.write(Buffer.from([0x88, 0])), /^frame 136 "" after \d+$/],
    [
      "sent the wrong text",
      (stream: Duplex) => stream.write(Buffer.from([0x81, 1, 0x78])),
      /^frame 129 "x" after \d+$/,
    ],
  ] as const) {
    test(`a WebSocket that is ${what} counts as broken`, async () => {
      await watch("socket", "/socket");
      assert.match(await breakConnection(() => how(serverSide.stream!)), expectedError);
    });
  }

  test("a keep-alive connection that is closed with a response counts as renewed, not broken", async () => {
    await watch("kept", "/");
    handleRequest = (_, response) => response.setHeader("Connection", "close").end("release=1 row=a");
    const { breaks } = await waitForSummary("three renewals", ({ renewed }) => renewed >= 3);
    assert.deepEqual(breaks, []);
  });

  test("slow responses on a keep-alive connection do not count as renewals", async () => {
    await watch("kept", "/");
    handleRequest = (_, response) => setTimeout(() => response.end("release=1 row=a"), 150);
    const { beats } = monitors.seen[0]!;
    const { renewed } = await waitForSummary("late answers", (seen) => seen.beats >= beats + 5);
    assert.equal(renewed, 0);
  });

  for (const [what, how, expectedError] of [
    [
      "reset during a request",
      (response: ServerResponse) => response.destroy(),
      /^socket hang up, on the reused connection|ECONNRESET, on/,
    ],
    [
      "answered 503",
      (response: ServerResponse) => (response.statusCode = 503) && response.end("no"),
      /^status 503: no$/,
    ],
    ["answered by another release", (response: ServerResponse) => response.end("row=b"), /^answer without "row=a"$/],
  ] as const) {
    test(`a keep-alive connection that is ${what} counts as broken`, async () => {
      await watch("kept", "/");
      const normalHandler = handleRequest;
      const error = await breakConnection(() => {
        handleRequest = (_, response) => {
          handleRequest = normalHandler;
          how(response);
        };
      });
      assert.match(error, expectedError);
    });
  }

  test("every failed reconnect is recorded as refused", async () => {
    await watch("download", "/download");
    server.close();
    serverSide.response!.destroy();
    const { breaks, refused } = await waitForSummary("refusals", (seen) => seen.refused.length >= 3);
    assert.equal(breaks[0]!.away, undefined);
    assert.match(refused[0]!.error, /connect ECONNREFUSED/);
  });

  test("an unexpected exit of a monitor process counts as a break of all its connections", async () => {
    const line = { witness: "a", at: 1, what: "opened" };
    const beats = { witness: "a", at: 2, what: "beats", count: 9, silence: 3 };
    monitors = new ConnectionMonitors().add(
      ["a", "b"],
      ["sh", ["-c", `echo '${JSON.stringify(line)}'; echo '${JSON.stringify(beats)}'; exit 3`]],
    );
    await until(
      "the monitor process to exit",
      () => Promise.resolve(monitors.seen),
      (seen) => seen.every(({ breaks }) => breaks.length === 1),
    );
    const [a, b] = monitors.seen;
    assert.deepEqual(
      [a!.beats, a!.silence, a!.breaks[0]!.error, b!.breaks[0]!.error],
      [9, 3, "the monitor process exited: 3", "the monitor process exited: 3"],
    );
  });
});
