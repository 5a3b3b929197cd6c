import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { until } from "../../clients/process/poll.ts";
import { ACCESS_LOG_PORT } from "../../core/tiers/balancer/plan/accessLog.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderLoadBalancerFiles } from "../../core/tiers/balancer/render/balancerFiles.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { formatAccessLogLine, formatLayoutForGrep } from "../../commands/logs/accessLogs.ts";
import { temporaryFolder } from "../support/folder.ts";
import { dualStack, type RawStack, specOf } from "../support/specs.ts";
import { echoBackends, HaproxySandbox, VIP, VIP6 } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots } from "./harness/roots.ts";
import { installFiles } from "./installFiles.ts";

const SCRIPTS = join(ROOT, "core/tiers/balancer/server");

/** Like systemd, runs a command with the log's socket as its standard input. */
const WITH_SOCKET = `perl -MIO::Socket::INET -e 'open STDIN, "<&", IO::Socket::INET->new(Proto => "udp", LocalAddr => "127.0.0.1:${ACCESS_LOG_PORT}"); exec @ARGV'`;

const web = { http: 80, https: 443, certificate: "www", underscoresInHeaders: true };
const services = {
  web,
  cdn: { ...web, hosts: ["cdn.example.com"], trustedProxies: [VIP], deny: ["192.0.2.66"] },
  raw: { tcp: 7000 },
};
const planWith = (haproxy: RawStack) => createPlan(specOf(dualStack({ services, haproxy })));

type LoggedRequest = Record<string, string | number | null>;

for (const release of ["debian-12", "debian-13"] as const)
  describe(`${release}: access log`, () => {
    const folder = temporaryFolder();
    let sandbox: HaproxySandbox;
    before(async () => {
      const planned = planWith({});
      sandbox = await HaproxySandbox.open(planned, (await prepareReleaseRoots())[release], (tree, enter) => {
        const [file, ...args] = enter(`exec ${WITH_SOCKET} ${SCRIPTS}/write-access-log.pl ${folder.path} 1`);
        return [spawn(file!, args, { stdio: "inherit" }), ...echoBackends(planned)(tree, enter)];
      });
    });
    after(async () => {
      await sandbox.close();
      folder.remove();
    });

    const waitForLine = (pattern: string): Promise<string> =>
      until(
        `a line with ${pattern}`,
        () => Promise.resolve(sandbox.run(`${SCRIPTS}/read-access-log.pl ${folder.path} lines=1 'grep=${pattern}'`)),
        (line) => line !== "",
      );
    const waitForRequest = async (pattern: string): Promise<LoggedRequest> =>
      JSON.parse(formatAccessLogLine("lb", await waitForLine(pattern), true)!.text) as LoggedRequest;

    for (const [origin, client] of [
      [`http://${VIP}`, VIP],
      [`https://${VIP6}`, VIP6.slice(1, -1)],
    ] as const)
      test(`${origin}: every field is logged, and the application gets the same ID`, async () => {
        const path = `/${origin.split(":")[0]!}/a%20b?status=418&after=0.2`;
        const { headers } = sandbox.echoRequest(
          origin + path,
          "-H 'Host: www.example.com' -A 'Agent/1 (a, b)' -e https://example.org/from -H 'X-Request-ID: a' -H 'X_Request_ID: b'",
        );
        const { time, bytes, durationMs, server, id, ...others } = await waitForRequest(path.split("?")[0]!);
        assert.deepEqual(others, {
          ...{ version: 1, loadBalancer: "lb", status: 418, client, host: "www.example.com", method: "GET", path },
          ...{ service: "web", termination: null, error: null },
          ...{ referrer: "https://example.org/from", userAgent: "Agent/1 (a, b)" },
        });
        assert.ok(Math.abs(Date.parse(time as string) - Date.now()) < 60_000);
        assert.ok(Number(bytes) > JSON.stringify(headers).length && Number(durationMs) >= 190);
        assert.match(server as string, /^dev-app-dc\d-1$/);
        assert.match(id as string, /^[\da-f-]{36}$/);
        assert.deepEqual(
          headers.filter(([name]) => /request.id/.test(name)),
          [["x-request-id", id]],
        );
      });

    test("only a trusted proxy can name the client, and refused requests are logged", async () => {
      const forwarded = "-H 'Host: cdn.example.com' -H 'X-Forwarded-For: 192.0.2.66'";
      sandbox.curl(`http://${VIP}/trusted`, forwarded);
      sandbox.curl(`http://${VIP6}/forged`, forwarded);
      const { client, status, server } = await waitForRequest("/trusted");
      assert.deepEqual([client, status, server], ["192.0.2.66", 403, null]);
      assert.equal((await waitForRequest("/forged"))["client"], VIP6.slice(1, -1));
    });

    test("a client's text cannot shift columns or reach the terminal, and is cut to length", async () => {
      const agent = 'a\t"b" \\/ \\n \u001b[2J \u009b é 🙂';
      sandbox.curl(`http://${VIP}/hostile${"x".repeat(5000)}`, `-A '${agent}' -e '${"é".repeat(3000)}'`);
      const { userAgent, path, referrer } = await waitForRequest("/hostile");
      assert.deepEqual([userAgent, (path as string).length, referrer], [agent, 2048, "é".repeat(512)]);
      for (const asJson of [false, true])
        assert.match(formatAccessLogLine("lb", await waitForLine("/hostile"), asJson)!.text, /^\P{Cc}+\n$/u);
    });

    test("a search matches each line as it is shown, including its non-ASCII text", async () => {
      sandbox.curl(`http://${VIP}/cart`, "-d a -A 'Zoë 日本 \\u00e9'");
      sandbox.curl(`http://${VIP}:443/`);
      for (const pattern of ["POST.*/cart", "SSL handshake failure"]) {
        const line = await waitForLine(pattern);
        const shown = formatAccessLogLine("lb", line, false)!.text.trimEnd();
        if (pattern.startsWith("POST")) assert.match(shown, /"POST \/cart" .*"Zoë 日本 \\\\u00e9"$/);
        const grep = `^${shown.replaceAll(/[^\w\P{ASCII}]/gu, "\\$&")}$`;
        const options = [`grep=${grep}`, `layout=${formatLayoutForGrep("lb")}`].map(quoteForShell).join(" ");
        assert.equal(sandbox.run(`${SCRIPTS}/read-access-log.pl ${folder.path} ${options}`), line);
      }
    });

    test("failed handshakes, invalid requests and TCP connections are logged", async () => {
      sandbox.curl(`http://${VIP}:443/`);
      assert.equal((await waitForRequest("SSL handshake failure"))["client"], VIP);
      sandbox.curl(`http://${VIP}/`, "-X 'NOT A METHOD'");
      // The application has responded with 400 to an earlier request, which had a server.
      assert.equal((await waitForRequest("^\\d+\\t400\\t.*<NOSRV>"))["error"], "Invalid request");
      sandbox.curl(`http://${VIP}:7000/`);
      const { client, status, bytes } = await waitForRequest("\\traw\\t");
      assert.deepEqual([client, status, Number(bytes) > 0], [VIP, null, true]);
    });

    test("HAProxy has no warning with the log on or off, and keeps the operator's own log server", async () => {
      const root = (await prepareReleaseRoots())[release];
      for (const accessLogDays of [0, 1])
        for (const global of [[], ["log 192.0.2.5:514 local0"]]) {
          const planned = planWith({ accessLogDays, extraLines: { global } });
          const tree = installFiles(renderLoadBalancerFiles(planned, planned.loadBalancers[0]!), root);
          try {
            const { status, output } = tree.run("haproxy -c -dW -f /etc/haproxy/haproxy.cfg");
            assert.equal(status, 0, output);
            const frontend = /^frontend https-in\n( .*\n)*/m.exec(tree.read("/etc/haproxy/haproxy.cfg"))![0];
            assert.equal(frontend.includes("log 192.0.2.5"), global.length > 0);
          } finally {
            tree.remove();
          }
        }
    });
  });
