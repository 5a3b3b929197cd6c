import assert from "node:assert/strict";
import { before, describe, test, type TestContext } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { METRICS_PORT } from "../../core/tiers/balancer/plan/haproxy.ts";
import { createPlan, type Plan } from "../../core/plan/plan.ts";
import { assertRenderedFiles } from "../support/oracle/renderedFiles.ts";
import { appHost, stackOnExistingHosts, type RawStack, specOf } from "../support/specs.ts";
import { HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";

const LIMITED = { maxConnectionsPerServer: 11 };
const SLOTS = 3 * LIMITED.maxConnectionsPerServer;

let roots: Record<TestableRelease, string>;
before(async () => {
  roots = await prepareReleaseRoots();
});

const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));

/**
 * Runs a bash script in HAProxy's network. In the script, `connect N TEXT` opens N connections and sends TEXT, and
 * `statuses` prints the response status of each.
 */
function runClients(sandbox: HaproxySandbox, script: string): string[] {
  const library = `trap "" PIPE; fds=
    connect() { for _ in $(seq $1); do exec {fd}<>/dev/tcp/${VIP}/80; fds="$fds $fd"; printf "$2" >&$fd; done; }
    statuses() { for fd in $fds; do read -r -t 10 _ status _ <&$fd; echo $status; done; }
    home() { curl -s -o /dev/null --max-time 10 -w "%{http_code}\\n" http://${VIP}/; }`;
  return sandbox.run(`bash -c '${library}\n${script}'`).trim().split("\n");
}

const WEBSOCKET =
  "GET /live HTTP/1.1\\r\\nHost: www\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\\r\\n\\r\\n";

/** Starts all uploads before completing any, and returns their response statuses. */
function upload(sandbox: HaproxySandbox, count: number): string[] {
  return runClients(
    sandbox,
    `connect ${count} "POST /upload HTTP/1.1\\r\\nHost: www\\r\\nContent-Length: 9000\\r\\n\\r\\n"
    sleep 1; for fd in $fds; do head -c 9000 /dev/zero >&$fd; done; statuses`,
  );
}

for (const release of TESTABLE_RELEASES) {
  const planWith = (web: RawStack = {}, others: RawStack = {}): Plan => {
    const hosts = { web1: appHost(31), web2: appHost(32), web3: appHost(33) };
    const keys = { services: { web: { http: 80, ...web } }, appServers: { app: { hosts } }, ...others };
    return createPlan(specOf(stackOnExistingHosts(release, keys)));
  };

  const open = async (t: TestContext, planned: Plan): Promise<HaproxySandbox> => {
    assertRenderedFiles(planned);
    const sandbox = await HaproxySandbox.open(planned, roots[release]);
    t.after(() => sandbox.close());
    return sandbox;
  };

  describe(`${release}: ordinary traffic`, () => {
    test("100 WebSockets leave room for a request", async (t) => {
      const sandbox = await open(t, planWith());
      const request = `curl -s -o /dev/null --max-time 10 -w "%{http_code}" http://${VIP}/live/page`;
      const results = runClients(sandbox, `connect 100 "${WEBSOCKET}"; statuses; ${request}`);
      assert.deepEqual(results, [...times(100, () => "101"), "200"]);
    });

    test("WebSockets count toward maxConnectionsPerServer, and the queue has its own timeout", async (t) => {
      const sandbox = await open(t, planWith({ ...LIMITED, timeouts: { queue: 1 } }));
      const results = runClients(sandbox, `connect ${SLOTS} "${WEBSOCKET}"; statuses; home`);
      assert.deepEqual(results, [...times(SLOTS, () => "101"), "503"]);
    });

    const abandon = (sandbox: HaproxySandbox): string[] =>
      runClients(
        sandbox,
        `request="GET /hold HTTP/1.1\\r\\nHost: www\\r\\n\\r\\n"
        connect ${SLOTS} "$request"; served=$fds; fds=
        for _ in $(seq 100); do curl -s http://198.51.100.31:8080/held | grep -q :${SLOTS}, && break; sleep 0.1; done
        connect 27 "$request"; queued=$fds
        for group in "$queued" "$served"; do sleep 1; for fd in $group; do exec {fd}>&-; done; done`,
      );
    const held = (sandbox: HaproxySandbox): { arrived: number; open: number } =>
      JSON.parse(sandbox.run("curl -s http://198.51.100.31:8080/held")) as { arrived: number; open: number };

    // haproxy 2.2.9 does not notice that a client has left while it waits for the response.
    if (release !== "debian-11")
      test("clients that leave free their slots and their places in the queue", async (t) => {
        const sandbox = await open(t, planWith(LIMITED));
        abandon(sandbox);
        await until(
          "the abandoned requests to end",
          () => Promise.resolve(held(sandbox)),
          ({ open }) => open === 0,
        );
        assert.deepEqual(runClients(sandbox, "home"), ["200"]);
        assert.deepEqual(held(sandbox), { arrived: SLOTS, open: 0 });
      });

    test("with abortOnClose: false, abandoned requests keep their slots", async (t) => {
      const sandbox = await open(
        t,
        planWith({ ...LIMITED, timeouts: { queue: 3 } }, { clients: { abortOnClose: false } }),
      );
      abandon(sandbox);
      assert.deepEqual(runClients(sandbox, "home"), ["503"]);
    });

    test("a TCP client that closes its sending side in the queue still gets its response", async (t) => {
      const services = { web: { http: 80 }, raw: { tcp: 7000, maxConnectionsPerServer: 1 } };
      const sandbox = await open(t, planWith({}, { services }));
      const script = `const connect = (path) => { const socket = require("node:net").connect(7000, "${VIP}");
          socket.write("GET " + path + " HTTP/1.0\\r\\n\\r\\n"); return socket; };
        for (let each = 0; each < 3; each++) connect("/?after=2").resume();
        setTimeout(() => connect("/upload").end().pipe(process.stdout), 500);`;
      assert.match(sandbox.run(`timeout 20 ${process.execPath} -e '${script}'`), /^HTTP\/1\.1 200 /);
    });

    test("more parallel uploads from one address than there are slots all succeed", async (t) => {
      assert.deepEqual(
        upload(await open(t, planWith(LIMITED)), 50),
        times(50, () => "200"),
      );
    });

    test("long lists of hosts, paths, certificates and networks", async (t) => {
      const hosts = [
        ...times(100, (index) => `shop${index}.example.com`),
        ...times(12, (index) => `${times(3, () => "x".repeat(60)).join(".")}.long${index}.example.com`),
      ];
      const networks = times(100, (index) => `192.0.2.${index + 1}`);
      const { www } = stackOnExistingHosts(release)["certificates"] as Record<string, RawStack>;
      const sites = times(40, (index) => `site${index}`);
      const services = {
        web: {
          http: 80,
          hosts: [...hosts, ...times(3, (index) => `*.zone${index}.example.com`)],
          paths: times(40, (index) => `/p${index}`),
          maxUploadsPerClient: 16,
          trustedProxies: networks,
        },
        ...Object.fromEntries(
          sites.map((name) => [name, { https: 443, certificate: name, hosts: [`${name}.example.com`] }]),
        ),
      };
      const sandbox = await open(
        t,
        planWith(
          {},
          {
            services,
            appServers: { app: { addresses: ["198.51.100.31"] } },
            certificates: Object.fromEntries(sites.map((name) => [name, www])),
            monitoring: { from: networks },
          },
        ),
      );
      const ask = (host: string): string => `-s -o /dev/null -w "%{http_code}\\n" -H Host:${host} http://${VIP}/p39`;
      const routed = [...hosts, "a.zone2.example.com.:80"];
      assert.deepEqual(runClients(sandbox, `curl ${[...routed, "other.example.com"].map(ask).join(" --next ")}`), [
        ...routed.map(() => "200"),
        "404",
      ]);
      for (const name of ["site0", "site9", "site39"])
        assert.match(
          sandbox.run(`openssl s_client -servername ${name}.example.com -connect ${VIP}:443 </dev/null 2>&1 || :`),
          new RegExp(`subject=CN ?= ?${name}\\.`),
        );
      for (const address of ["203.0.113.11", "192.0.2.100", "192.0.2.101"])
        sandbox.run(`ip address add ${address} dev lo`);
      const metrics = (from: string): string =>
        sandbox.curl(`http://203.0.113.11:${METRICS_PORT}/`, `--interface ${from}`);
      assert.match(metrics("192.0.2.100"), /^HTTP/);
      assert.equal(metrics("192.0.2.101"), "");
    });
  });
}
