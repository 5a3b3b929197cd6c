import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderHaproxy } from "../../core/tiers/balancer/render/haproxy.ts";
import { listRequiredLuaFiles } from "../../core/tiers/balancer/render/requestQueue.ts";
import { run } from "../machines/harness/shell.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { installFiles } from "./installFiles.ts";
import type { Daemon } from "./harness/daemon.ts";
import type { OverlayRoot } from "./harness/overlayRoot.ts";
import { prepareReleaseRoots } from "./harness/roots.ts";

const planned = createPlan(specOf({ ...dualStack(), stores: { redis: {} } }));
const { haproxy, internal } = planned.loadBalancers[0]!;
const [VIP, SERVER] = [planned.internal.vip, planned.stores.find(({ hostname }) => hostname.endsWith("dc1"))!.internal];

/**
 * Starts a server that counts the bytes it receives. For each list of chunks on standard input, sends the chunks
 * through HAProxy, each once the previous one has arrived. Prints whether all bytes of each list arrived.
 */
const EXCHANGE_SCRIPT = `const net = require("node:net");
let onData;
net.createServer((socket) => socket.on("data", (data) => onData(data.length)).on("error", () => {})).listen(6379, "${SERVER}", async () => {
  const results = [];
  for (const chunks of JSON.parse(require("node:fs").readFileSync(0, "utf8")))
    results.push(await new Promise((resolve) => {
      const client = net.connect({ port: 6379, host: "${VIP}", noDelay: true }).on("error", () => {}).on("close", () => resolve(false));
      let pending = 0;
      onData = (length) => {
        if ((pending -= length) > 0) return;
        if (chunks.length === 0) return resolve(true);
        pending = chunks[0].length;
        client.write(chunks.shift());
      };
      onData(0);
    }));
  console.log(JSON.stringify(results));
  process.exit();
});`;

const encode = (...words: string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
const PEER_LOGIN = encode("AUTH", "peer", "secret");
const LARGE_PIPELINE = encode("SET", "large", PEER_LOGIN.repeat(50_000)) + encode("GET", "key").repeat(5000);

const ALLOWED = [
  encode("AUTH", "secret"),
  encode("HELLO", "3", "AUTH", "default", "secret", "SETNAME", "localhost"),
  encode("SET", "auth", "peer") + encode("SET", "", PEER_LOGIN),
  'AUTH secret\r\n\r\nSET auth "local"\n',
  LARGE_PIPELINE,
];
const REFUSED = [
  PEER_LOGIN,
  encode("auth", "check", "none"),
  encode("HELLO", "3", "AUTH", "local", "secret"),
  encode("AUTH", "secret") + encode("PING") + PEER_LOGIN,
  "AUTH peer secret\r\n",
  'AUTH "peer" secret\r\n',
  '"AUTH" peer secret\r\n',
  LARGE_PIPELINE + PEER_LOGIN,
];

for (const release of ["debian-12", "debian-13"] as const)
  describe(`${release}: the Redis login filter`, () => {
    let tree: OverlayRoot;
    let daemon: Daemon;
    before(async () => {
      const isRedis = ({ name }: { name: string }): boolean => name.startsWith("redis.");
      const part = {
        ...haproxy,
        frontends: haproxy.frontends.filter(isRedis),
        backends: haproxy.backends.filter(isRedis),
      };
      for (const backend of part.backends) delete backend.waitsFor;
      tree = installFiles(listRequiredLuaFiles(part), (await prepareReleaseRoots())[release]);
      // The test's server cannot answer health checks, or the probe that new clients wait for.
      tree.write("/run/haproxy/test.cfg", renderHaproxy(part).replaceAll(" check inter ", " inter "));
      daemon = tree.start(
        "haproxy -db -f /run/haproxy/test.cfg",
        ...[VIP, SERVER, internal].map((address) => `ip addr add ${address} dev lo`),
      );
      await until(
        "HAProxy to listen",
        () => Promise.resolve(daemon.runInNetwork("ss -Hltn") + daemon.output),
        (text) => text.includes(`${VIP}:6379 `),
        { seconds: 60 },
      );
    });
    after(async () => {
      await daemon.stop();
      tree.remove();
    });

    for (const [title, requests, expected] of [
      ["forwards the application's commands, even if their data looks like a login", ALLOWED, true],
      ["refuses a login as an internal user, anywhere in a connection", REFUSED, false],
    ] as const)
      test(title, async () => {
        // Short requests are also sent one byte at a time.
        const cases = requests.flatMap((request) =>
          request.length < 200 ? [[request], request.split("")] : [[request]],
        );
        const { text } = await run(
          ["nsenter", `--net=/proc/${daemon.pid}/ns/net`, process.execPath, "-e", EXCHANGE_SCRIPT],
          JSON.stringify(cases),
        );
        assert.equal(text.trim(), JSON.stringify(cases.map(() => expected)), text + daemon.output);
        assert.doesNotMatch(daemon.output, /Lua filter/);
      });
  });
