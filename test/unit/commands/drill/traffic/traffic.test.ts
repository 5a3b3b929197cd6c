import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, describe, test } from "node:test";
import { until } from "../../../../../clients/process/poll.ts";
import { type RequestAttempt, measureOutage } from "../../../../../commands/drill/traffic/gap.ts";
import { Traffic } from "../../../../../commands/drill/traffic/traffic.ts";

function attempt(at: number, ok = true): RequestAttempt {
  return { url: "http://192.0.2.1/", at, sendDelayMs: 0, milliseconds: 1, ok };
}

describe("a gap", () => {
  test("is the longest time between the starts of two successive answered requests", () => {
    const attempts = [attempt(100), attempt(0), attempt(110, false), attempt(120, false), attempt(135), attempt(145)];
    assert.deepEqual(measureOutage(attempts), { sent: 6, failed: 2, longest: 100 });
    assert.deepEqual(measureOutage(attempts.slice(2)), { sent: 4, failed: 2, longest: 10 });
    assert.deepEqual(measureOutage([]), { sent: 0, failed: 0, longest: 0 });
  });

  test("lasts until the last request if the address never recovers", () => {
    assert.equal(measureOutage([attempt(0), attempt(9000, false), attempt(100), attempt(200, false)]).longest, 8900);
    assert.equal(measureOutage([attempt(100, false), attempt(9000, false)]).longest, 8900);
  });
});

describe("traffic", () => {
  let server: Server;
  let connections = 0;
  let port = 0;
  let silent = false;

  before(async () => {
    server = createServer((request, response) => {
      if (silent) return;
      response.statusCode = request.url === "/missing" ? 404 : 200;
      response.end("served");
    });
    server.on("connection", () => connections++);
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    port = (server.address() as AddressInfo).port;
  });
  after(() => {
    server.closeAllConnections();
    server.close();
  });

  const url = (path: string): string => `http://127.0.0.1:${port}${path}`;

  test("opens a new connection for every request, at the configured rate", async () => {
    const before = connections;
    const traffic = Traffic.start([{ url: url("/"), contains: "served" }], { perSecond: 100, timeout: 10_000 });
    await until("100 answers", () => Promise.resolve(traffic.hasConsecutiveSuccesses(100)), Boolean);
    const attempts = await traffic.stop();
    assert.equal(connections - before, attempts.length);
    assert.equal(measureOutage(attempts).failed, 0);
    const seconds = (attempts.at(-1)!.at - attempts[0]!.at) / 1000;
    assert.ok(Math.abs((attempts.length - 1) / seconds - 100) < 1, `${attempts.length} in ${seconds} s`);
  });

  test("records why a request failed", async () => {
    const targets = [
      { url: url("/missing") },
      { url: url("/"), contains: "else" },
      { url: "http://127.0.0.1:1/" },
      { url: url("/missing"), status: 404 },
    ];
    const traffic = Traffic.start(targets, { perSecond: 50, timeout: 10_000 });
    await until("40 completed requests", () => Promise.resolve(traffic.attempts.length >= 40), Boolean);
    assert.equal(traffic.hasConsecutiveSuccesses(1), false);
    const attempts = await traffic.stop();
    assert.deepEqual(
      new Set(attempts.map(({ error }) => error)),
      new Set(["status 404", 'answer without "else"', "connect ECONNREFUSED", undefined]),
    );
  });

  test("gives up after its timeout, and never waits for one request to send the next", async () => {
    silent = true;
    const traffic = Traffic.start([{ url: url("/") }], { perSecond: 50, timeout: 300 });
    await until("30 timed-out requests", () => Promise.resolve(traffic.attempts.length >= 30), Boolean);
    const attempts = await traffic.stop();
    assert.deepEqual(new Set(attempts.map(({ error }) => error)), new Set(["no answer within 300 ms"]));
    for (const [index, { at }] of attempts.entries()) assert.ok(Math.abs(at - attempts[0]!.at - index * 20) < 1);
  });

  test("reports a traffic client that fails to start", async () => {
    const traffic = Traffic.start([{ url: url("/") }], { perSecond: 1, via: () => ["false", []] });
    await assert.rejects(traffic.stop(), /The traffic client exited unexpectedly with 1/);
  });
});
