import assert from "node:assert/strict";
import { createServer, type RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { selectProxy } from "../../../../clients/openstack/selectProxy.ts";
import { CloudSession, resolveCloudAccess } from "../../../../clients/openstack/session.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { listenOnLoopback, startTlsProxy } from "../../../support/tlsProxy.ts";

const logIn = (env: NodeJS.ProcessEnv) => CloudSession.open(resolveCloudAccess({}, env));

/** Starts a cloud that accepts any login and passes all other requests to the listener. */
async function startCloud(t: TestContext, listener: RequestListener, scheme = "http") {
  const server = createServer((request, response) => {
    if (!request.url!.endsWith("/v3/auth/tokens")) {
      listener(request, response);
      return;
    }
    const endpoints = [{ interface: "public", url: `${scheme}://${request.headers.host}` }];
    response
      .setHeader("X-Subject-Token", "t")
      .end(JSON.stringify({ token: { catalog: [{ type: "network", endpoints }] } }));
  });
  t.after(() => server.close());
  const port = await listenOnLoopback(server);
  return { port, session: await logIn({ OS_AUTH_URL: `http://127.0.0.1:${port}` }) };
}

const echoUrl: RequestListener = ({ url }, response) => response.end(JSON.stringify({ url }));

async function startTlsCloud(t: TestContext, requestCert = false) {
  const folder = temporaryFolder();
  t.after(folder.remove);
  const tls = await startTlsProxy(folder.path, (await startCloud(t, echoUrl, "https")).port, requestCert);
  t.after(tls.close);
  return tls;
}

test("repeats a rate-limited request with its body, and waits with or without Retry-After", async (t) => {
  const bodies: string[] = [];
  const { session } = await startCloud(t, (request, response) => {
    void text(request).then((body) => {
      const count = bodies.push(body);
      response.writeHead(count < 3 ? 429 : 204, count === 2 ? { "Retry-After": "1" } : {}).end();
    });
  });
  const start = Date.now();
  assert.equal((await session.call("network", "ports", "POST", { body: [1] })).status, 204);
  assert.deepEqual(bodies, ["[1]", "[1]", "[1]"]);
  assert.ok(Date.now() - start >= 2000);
});

test("gives up after five retries, and retries neither other errors nor after a long Retry-After", async (t) => {
  const inAnHour = new Date(Date.now() + 3_600_000).toUTCString();
  for (const [status, retryAfter, expected] of [
    [429, "0", 6],
    [429, "3600", 1],
    [429, inAnHour, 1],
    [503, "0", 1],
  ] as const) {
    let count = 0;
    const { session } = await startCloud(t, (_, response) => {
      count++;
      response.writeHead(status, { "Retry-After": retryAfter }).end();
    });
    await assert.rejects(session.read("network", "ports"), { status });
    assert.equal(count, expected);
  }
});

test("pagination keeps the filters and the endpoint, passes empty pages, and detects a loop", async (t) => {
  const next = (marker: string) => ({ ports_links: [{ rel: "next", href: `/internal/ports?marker=${marker}` }] });
  const pages: Record<string, object> = {
    "/ports?id=a&id=c": { ports: [{ id: "a" }], ...next("a") },
    "/ports?id=a&id=c&marker=a": { ports: [], ...next("b") },
    "/ports?id=a&id=c&marker=b": { ports: [{ id: "c" }] },
  };
  const { session } = await startCloud(t, ({ url }, response) =>
    response.end(JSON.stringify(pages[url!] ?? { ports: [], ...next("x") })),
  );
  assert.deepEqual(await session.read("network", "ports?id=a&id=c"), { ports: [{ id: "a" }, { id: "c" }] });
  await assert.rejects(session.read("network", "ports"), /repeats the same page/);
});

test("HTTPS_PROXY carries all requests, the certificate is verified, and errors omit the proxy password", async (t) => {
  const { proxyUrl, certFile } = await startTlsCloud(t);
  const env = { OS_AUTH_URL: "https://cloud.test", https_proxy: proxyUrl, OS_CACERT: certFile };
  assert.deepEqual(await (await logIn(env)).read("network", "ports"), { url: "/ports" });
  await assert.rejects(logIn({ ...env, OS_CACERT: "" }), /self.signed certificate.*set OS_CACERT/);
  await assert.rejects(logIn({ ...env, OS_AUTH_URL: "https://other.test" }), /does not match/);
  await assert.rejects(
    logIn({ ...env, https_proxy: proxyUrl.replace("ann", "bob") }),
    /through the proxy 127\.0\.0\.1:\d+: [^@]*407[^@]*$/,
  );
});

test("HTTP_PROXY receives plain requests", async (t) => {
  const { port } = await startCloud(t, echoUrl);
  const session = await logIn({ OS_AUTH_URL: "http://cloud.test", HTTP_PROXY: `127.0.0.1:${port}` });
  assert.deepEqual(await session.read("network", "ports"), { url: "http://cloud.test/ports" });
});

test("presents a client certificate", async (t) => {
  const { directUrl, certFile, keyFile } = await startTlsCloud(t, true);
  const env = { OS_AUTH_URL: directUrl, OS_CACERT: certFile };
  await assert.rejects(logIn(env), /Cannot reach/);
  const session = await logIn({ ...env, OS_CERT: certFile, OS_KEY: keyFile });
  assert.deepEqual(await session.read("network", "ports"), { url: "/ports" });
});

test("NO_PROXY matches domains, ports and CIDR ranges, and loopback is never proxied", () => {
  const isProxied = (host: string, exceptions = "a.test, .b.test,c.test:5000,192.0.2.0/25,2001:db8::/64") =>
    selectProxy(new URL(`https://${host}`), { https: "proxy.test:3128", exceptions }) !== undefined;
  for (const host of [
    "a.test",
    "x.a.test:5000",
    "x.b.test",
    "c.test:5000",
    "192.0.2.1",
    "[2001:db8::1]",
    "127.0.0.1",
    "[::1]",
  ])
    assert.equal(isProxied(host), false, host);
  for (const host of ["xa.test", "c.test", "192.0.2.200"]) assert.equal(isProxied(host), true, host);
  assert.equal(isProxied("c.test", "*"), false);
});

test("an invalid prefix in NO_PROXY matches nothing, as in the provider", () => {
  const settings = { https: "proxy.test:3128", exceptions: "192.0.2.0/33,2001:db8::/129,192.0.2.2/32" };
  const isProxied = (host: string) => selectProxy(new URL(`https://${host}`), settings) !== undefined;
  assert.deepEqual(["192.0.2.1", "[2001:db8::1]", "192.0.2.2"].map(isProxied), [true, true, false]);
});

test("neither the token nor the password follows a redirect to another origin", async (t) => {
  const leaked: string[] = [];
  const other = createServer(({ url }, response) => response.end(String(leaked.push(url!))));
  t.after(() => other.close());
  const origin = `http://127.0.0.1:${await listenOnLoopback(other)}`;
  const { session } = await startCloud(t, ({ url, headers }, response) => {
    const Location = { "/moved": "/ports", "/twice": "/away", "/away": `${origin}/ports` }[url!];
    response
      .writeHead(Location ? 307 : 200, Location ? { Location } : {})
      .end(`["${String(headers["x-auth-token"])}"]`);
  });
  const refusal = new RegExp(`redirects to ${origin}, `);
  assert.deepEqual(await session.read("network", "moved"), ["t"]);
  await assert.rejects(session.read("network", "twice"), refusal);

  const keystone = createServer((_, response) =>
    response.writeHead(307, { Location: `${origin}/v3/auth/tokens` }).end(),
  );
  t.after(() => keystone.close());
  const login = { OS_AUTH_URL: `http://127.0.0.1:${await listenOnLoopback(keystone)}`, OS_PASSWORD: "hunter2" };
  await assert.rejects(logIn(login), refusal);
  assert.deepEqual(leaked, []);
});
