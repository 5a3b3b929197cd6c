import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { execOrThrow } from "../../../../../../clients/process/exec.ts";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";

const CASES: Record<string, [location: string, result: string]> = {
  "/absolute": ["https://SHOP.example.com:443/login?a=1#top", "500"],
  "/a/relative": ["./../login?a=1", "500"],
  "/login": ["?a=1", "500"],
  "/elsewhere": ["//sso.example.com/login?a=1", "302"],
  "/other-app": ["shop://login", "302"],
  "/loop": ["/loop", "a redirect loop"],
};

test("the page check follows redirects on the same host, with cookies and the load balancer's headers", async (t) => {
  const server = createServer(({ url = "", headers }, response) => {
    const isLogin = url === "/login?a=1" && headers.cookie === "seen=1" && headers["x-forwarded-proto"] === "https";
    response.writeEarlyHints({ link: "</site.css>; rel=preload" });
    if (CASES[url]) response.writeHead(302, { location: CASES[url][0], "set-cookie": "seen=1; Secure" }).end();
    // The body never ends, like that of an event stream.
    else response.writeHead(isLogin ? 500 : 404).write("data");
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const args = [
    join(ROOT, "core/tiers/app/server/request-pages.sh"),
    "127.0.0.1",
    `${(server.address() as AddressInfo).port}`,
  ];
  const expected = Object.entries(CASES).map(([path, [, result]]) => `https://shop.example.com${path} ${result}`);
  const output = await execOrThrow("sh", args, { input: `${expected.join("\n").replaceAll(/ .*/g, "")}\n` });
  assert.deepEqual(output.trim().split("\n"), expected);
});
