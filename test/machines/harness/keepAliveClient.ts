/*
 * keepAliveClient.ts URL: sends a request every 100 ms over one connection, which the server may close with a response
 * or between requests. Prints the number of connections so far after each response, and fails at the first bad one.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const agent = new Agent({ keepAlive: true, maxSockets: 1 });
const sockets = new Set<unknown>();
for (;;) {
  const request = get(process.argv[2]!, { agent, signal: AbortSignal.timeout(10_000) });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  sockets.add(response.socket);
  assert.match(`${response.statusCode!} ${await text(response)}`, /^200 .*served/s);
  console.log(sockets.size);
  await sleep(100);
}
