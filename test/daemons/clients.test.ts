import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { createPlan } from "../../core/plan/plan.ts";
import { findImage } from "../machines/harness/image.ts";
import { dualStack, stackOnExistingHosts, type RawStack, specOf } from "../support/specs.ts";
import { HaproxySandbox, VIP, VIP6 } from "./harness/haproxySandbox.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";

/** Every spelling of the headers that an application might trust as coming from a proxy. */
const PROXY_HEADER_NAMES = [
  ...["Client-IP", "Forwarded", "Proxy", "X-Client-IP", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Port"],
  ...["X-Forwarded-Proto", "X-Forwarded-Protocol", "X-Forwarded-Scheme", "X-Forwarded-Ssl", "X-Real-IP"],
  ...["CF-Connecting-IP", "True-Client-IP", "X-Cluster-Client-IP", "CF-Visitor", "X-Original-URL", "X-Rewrite-URL"],
]
  .flatMap((name) => [name, name.replaceAll("-", "_"), name.replace("-", "_"), name.replace(/-(?!.*-)/, "_")])
  .concat("SCRIPT_NAME", "PATH_INFO");

const forgedHeaderOptions = PROXY_HEADER_NAMES.map((name) => `-H '${name}: forged'`).join(" ");

function webServiceWith(more: RawStack): RawStack {
  return { services: { web: { http: 80, https: 443, certificate: "www", servers: "app", ...more } } };
}

/** Upgrades a connection to the echo protocol, and stays idle for two seconds before sending data. */
const IDLE_UPGRADE_SCRIPT = `bash -c 'exec 3<>/dev/tcp/${VIP}/80
printf "GET / HTTP/1.1\\r\\nHost: www\\r\\nConnection: Upgrade\\r\\nUpgrade: echo\\r\\n\\r\\n" >&3
sleep 2; echo still here >&3; timeout 2 cat <&3 || :'`;

let roots: Record<TestableRelease, string>;
before(async () => {
  roots = await prepareReleaseRoots();
});

for (const release of TESTABLE_RELEASES) {
  /** Declares a suite whose tests share one HAProxy with the given service settings. */
  const describeWithHaproxy = (title: string, more: RawStack, tests: (open: () => HaproxySandbox) => void): void => {
    describe(`${release}: ${title}`, () => {
      let sandbox: HaproxySandbox;
      before(async () => {
        sandbox = await HaproxySandbox.open(
          createPlan(specOf(stackOnExistingHosts(release, webServiceWith(more)))),
          roots[release],
        );
      });
      after(() => sandbox.close());
      tests(() => sandbox);
    });
  };

  describeWithHaproxy("client identity headers", {}, (sandbox) => {
    for (const [url, client, scheme] of [
      [`http://${VIP}/`, VIP, "http"],
      [`https://${VIP6}/`, VIP6.slice(1, -1), "https"],
    ] as const)
      test(`forged headers are removed or replaced by HAProxy: ${scheme}`, () => {
        const { headers } = sandbox().echoRequest(url, `${forgedHeaderOptions} -H 'X-Api-Key: 1'`);
        assert.deepEqual(headers.filter(([name, value]) => name.startsWith("x-") || value === "forged").sort(), [
          ["x-api-key", "1"],
          ["x-forwarded-for", client],
          ["x-forwarded-proto", scheme],
          ["x-real-ip", client],
        ]);
      });
  });

  describeWithHaproxy("TLS key exchange", {}, (sandbox) => {
    test("uses a fast curve even if the client prefers a slow one", () => {
      const shake = (groups: string): string =>
        sandbox().run(`openssl s_client -groups ${groups} -connect ${VIP}:443 </dev/null 2>/dev/null || :`);
      assert.match(shake("P-384:X25519"), /Temp Key: X25519/);
      assert.match(shake("P-521:P-256"), /Temp Key: ECDH, prime256v1/);
    });
  });

  describeWithHaproxy("streamed responses", {}, (sandbox) => {
    // Load can delay some events, but the kernel would hold back every one for 200 ms.
    test("events are not held back", () => {
      const delays = sandbox().run(
        `curl -sN http://${VIP}/events | while read -r sent; do echo $(($(date +%s%3N) - sent)); done`,
      );
      assert.ok(Math.min(...delays.trim().split("\n").map(Number)) < 190 && delays !== "", delays);
    });
  });

  describeWithHaproxy(
    "underscoresInHeaders with a trusted proxy",
    { underscoresInHeaders: true, trustedProxies: [VIP] },
    (sandbox) => {
      test("headers with underscores are forwarded, except client identity headers", () => {
        const { headers } = sandbox().echoRequest(`http://${VIP6}/`, `${forgedHeaderOptions} -H 'X_Api_Key: 1'`);
        assert.deepEqual(
          headers.filter(([, value]) => ["forged", "1"].includes(value)),
          [["x_api_key", "1"]],
        );
      });
      test("forwarding headers from the trusted proxy are kept", () => {
        const told =
          "-H 'X-Forwarded-For: 192.0.2.1, 192.0.2.2' -H 'X-Forwarded-Proto: https' -H 'X-Real-IP: 192.0.2.66'";
        const { headers } = sandbox().echoRequest(`http://${VIP}/`, told);
        assert.deepEqual(headers.filter(([name]) => name.startsWith("x-")).sort(), [
          ["x-forwarded-for", "192.0.2.1, 192.0.2.2"],
          ["x-forwarded-for", VIP],
          ["x-forwarded-proto", "https"],
          ["x-real-ip", "192.0.2.2"],
        ]);
      });
      test("so are its own headers, but not their other spellings, which it passes on from its clients", () => {
        const told = "-H 'CF-Connecting-IP: told' -H 'X-Original-URL: told' -H 'CF_Connecting_IP: told'";
        const { headers } = sandbox().echoRequest(`http://${VIP}/`, told);
        assert.deepEqual(
          headers.filter(([, value]) => value === "told").map(([name]) => name),
          ["cf-connecting-ip", "x-original-url"],
        );
      });
      test("forwarding headers from other clients are replaced", () => {
        const { headers } = sandbox().echoRequest(
          `http://${VIP6}/`,
          "-H 'X-Forwarded-For: 192.0.2.1' -H 'X-Forwarded-Proto: https'",
        );
        assert.deepEqual(headers.filter(([name]) => name.startsWith("x-")).sort(), [
          ["x-forwarded-for", VIP6.slice(1, -1)],
          ["x-forwarded-proto", "http"],
          ["x-real-ip", VIP6.slice(1, -1)],
        ]);
      });
    },
  );

  for (const [http, https] of [
    [80, 8443],
    [8080, 443],
  ] as const)
    describeWithHaproxy(`redirected from ${http} to ${https}`, { http, https, redirect: true }, (sandbox) => {
      const shown = https === 443 ? "" : `:${https}`;
      for (const [host, wanted] of [
        ["www.example.com", "www.example.com"],
        [`www.example.com:${http}`, "www.example.com"],
        [VIP6, VIP6],
        [`${VIP6}:${http}`, VIP6],
      ] as const)
        test(`Host: ${host}`, () => {
          const ask = (more = ""): string =>
            sandbox().curl(`http://${VIP}:${http}/a:1?b=:2`, `-H 'Host: ${host}' ${more}`);
          for (const answer of [ask(), ask(`--request-target http://${host}/a:1?b=:2`)]) {
            assert.match(answer, /^HTTP\/1\.1 301 /);
            assert.equal(/^location: (.*)$/im.exec(answer)?.[1], `https://${wanted}${shown}/a:1?b=:2`);
          }
        });
    });

  for (const [healthCheck, verdict, line, host] of [
    [{ path: "/?status=302" }, "L7OK/302", "GET /?status=302 HTTP/1.1", "www.example.com"],
    [{ path: "/?status=302", status: 200 }, "L7STS/302", "GET /?status=302 HTTP/1.1", "www.example.com"],
    [{ path: "/?status=401", host: "[::1]:8080", status: 401 }, "L7OK/401", "GET /?status=401 HTTP/1.1", "[::1]:8080"],
  ] as const)
    describeWithHaproxy(`health check ${JSON.stringify(healthCheck)}`, { healthCheck }, (sandbox) => {
      test(`sends Host ${host} and results in ${verdict}`, async () => {
        assert.deepEqual(await sandbox().healthCheckResults(), [verdict, verdict]);
        const asked = sandbox().echoRequest("http://198.51.100.31:8080/checked");
        assert.deepEqual([asked.line, asked.headers.find(([name]) => name === "host")], [line, ["host", host]]);
      });
    });

  describeWithHaproxy("timeouts", { timeouts: { server: 1, tunnel: 4 } }, (sandbox) => {
    test("a response that exceeds the server timeout becomes a 504", () => {
      assert.match(sandbox().curl(`http://${VIP}/?after=2`), /^HTTP\/1\.1 504 /);
    });
    test("an upgraded connection may stay idle for longer than the server timeout", () => {
      assert.match(sandbox().run(IDLE_UPGRADE_SCRIPT), /^HTTP\/1\.1 101 [^]*\nstill here\n$/);
    });
  });
}

test("a cloud server on Debian 13 negotiates post-quantum key exchange", async () => {
  const sandbox = await HaproxySandbox.open(createPlan(specOf(dualStack())), roots["debian-13"]);
  try {
    const client = `chroot ${findImage("debian-13")} openssl s_client -connect ${VIP}:443`;
    assert.match(sandbox.run(`${client} </dev/null 2>&1`), /Negotiated TLS1.3 group: X25519MLKEM768/);
    assert.match(sandbox.run(`${client} -tls1_2 </dev/null 2>&1`), /Temp Key: X25519,/);
  } finally {
    await sandbox.close();
  }
});

describe("request buffering when servers have connection limits", () => {
  let sandbox: HaproxySandbox;
  before(async () => {
    const web = { http: 80, https: 443, certificate: "www", maxConnectionsPerServer: 11 };
    sandbox = await HaproxySandbox.open(createPlan(specOf(dualStack({ services: { web } }))), roots["debian-12"]);
  });
  after(() => sandbox.close());

  test("a protocol upgrade is not treated as a pending request body", () => {
    assert.match(sandbox.run(IDLE_UPGRADE_SCRIPT), /^HTTP\/1\.1 101 [^]*\nstill here\n$/);
  });
  test("30 WebSockets over HTTP/2 are not treated as pending request bodies", () => {
    const script = `const client = require("node:http2").connect("https://${VIP}", { rejectUnauthorized: false });
      const wanted = { ":method": "CONNECT", ":protocol": "websocket", ":path": "/", ":scheme": "https", ":authority": "www" };
      client.on("remoteSettings", () => {
        let left = 30;
        for (let each = left; each > 0; each--) {
          const stream = client.request(wanted, { endStream: false });
          stream.on("response", (head) => { console.log(head[":status"]); stream.write("heard"); });
          stream.on("data", (text) => { console.log(String(text)); if (--left === 0) client.destroy(); });
        }
      });`;
    const said = sandbox.run(`timeout 10 ${process.execPath} -e '${script}' || :`).trim().split("\n");
    assert.deepEqual(said.sort(), [...Array<string>(30).fill("200"), ...Array<string>(30).fill("heard")]);
  });
  test("a small request whose body never completes gets a 408 from HAProxy", () => {
    const slow = `exec 3<>/dev/tcp/${VIP}/80; printf "POST / HTTP/1.1\\r\\nHost: www\\r\\nContent-Length: 10\\r\\n\\r\\n12345" >&3; timeout 15 head -n 1 <&3`;
    assert.match(sandbox.run(`bash -c '${slow}'`), /^HTTP\/1\.1 408 /);
  });
});
