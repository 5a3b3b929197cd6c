import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { until } from "../../clients/process/poll.ts";
import { validate } from "../../core/config/validate.ts";
import { checkBackendOptions } from "../../core/tiers/balancer/plan/checks/backendOptions.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderCredentialFiles } from "../../core/tiers/balancer/render/backendOptions.ts";
import { assertPlanFollowsSpec } from "../support/oracle/oracle.ts";
import { CERTIFICATE, type RawStack, specOf, stackOnExistingHosts } from "../support/specs.ts";
import { createSelfSignedPem } from "./installFiles.ts";
import { HaproxySandbox, VIP, VIP6 } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots, TESTABLE_RELEASES } from "./harness/roots.ts";

const [FIRST, SECOND, STOPPED, LOOPBACK] = ["198.51.100.31", "198.51.100.32", "198.51.100.33", "127.0.0.2"];
const [OFFICE, BLOCKED, PROXY] = ["192.0.2.10", "192.0.2.11", "192.0.2.200"];
const [OFFICE6, BLOCKED6] = ["2001:db8:1::10", "2001:db8:1::11"];

const SERVER_PEM = createSelfSignedPem("app");
const serverTls = { host: "app.example.com", ca: SERVER_PEM.slice(SERVER_PEM.indexOf("-----BEGIN CERTIFICATE")) };
const SPECIAL_TEXT = `a 'b' "c" \\d $HOME %[src] # e`;
const LONG_VALUE = "x".repeat(3000);

/** Each service gets the host name NAME.example.com. */
const HTTP_SERVICES: Record<string, RawStack> = {
  plain: {},
  weights: { weights: { [FIRST]: 3 } },
  standby: { backupServers: [FIRST] },
  failed: { servers: "half", backupServers: [FIRST] },
  source: { balance: "source", trustedProxies: [OFFICE] },
  uri: { balance: "uri" },
  cookie: { cookie: "SERVERID" },
  reuse: { servers: "local", httpReuse: "always" },
  named: { servers: "named" },
  unchecked: { healthCheck: "none" },
  tls: { servers: "tls", serverTls },
  wrongname: { servers: "tls", serverTls: { ...serverTls, host: "other.example.com" } },
  wrongca: { servers: "tls", serverTls: { ...serverTls, ca: CERTIFICATE }, errorPages: { 503: "<p>Down</p>" } },
  grpc: { servers: "h2", grpc: true },
  grpctls: { servers: "tls", grpc: true, serverTls },
  headers: {
    requestHeaders: { set: { "X-Text": SPECIAL_TEXT }, remove: ["X-Debug"] },
    responseHeaders: { set: { "X-Text": SPECIAL_TEXT, "X-Long": LONG_VALUE }, remove: ["X-Powered-By"] },
    compression: true,
  },
  moved: {
    hosts: ["moved.example.com", "old.example.com"],
    hsts: "max-age=600; includeSubDomains",
    redirects: [
      { host: "old.example.com", prefix: "https://new.example.com/", code: 308 },
      { path: "/old", location: "/a%20b" },
    ],
  },
  closed: { maintenance: true, maintenanceAllow: [OFFICE], errorPages: { 503: "<p>Back at 100% soon</p>" } },
  office: { allow: ["192.0.2.0/28", "2001:db8:1::/64"], deny: [BLOCKED, BLOCKED6] },
  admin: { hosts: ["plain.example.com"], paths: ["/admin"], allow: [OFFICE] },
  shop: { hosts: ["plain.example.com"], paths: ["/shop/back.office"], deny: [BLOCKED], trustedProxies: [OFFICE] },
  staff: { hosts: ["plain.example.com"], paths: ["/staff"], redirect: true, basicAuth: { ann: "staff" } },
  login: { hosts: ["plain.example.com"], paths: ["/login"], rateLimit: { requests: 2, period: 600 } },
  api: { hosts: ["private.example.com"], paths: ["/api"], deny: [BLOCKED] },
  cdn: { deny: [BLOCKED], trustedProxies: [OFFICE] },
  secure: { redirect: true, trustedProxies: [OFFICE, OFFICE6] },
  private: { basicAuth: { ann: "pass:wörd", bob: "other\n" } },
  limited: { rateLimit: { requests: 3, period: 600 }, maxUploadsPerClient: 1 },
  stats: { stats: { users: { ops: "secret" } } },
  raw: { extraLines: { backend: ["acl known http_auth(team)", "http-request deny unless known"] } },
};

const TCP_SERVICES: Record<string, RawStack> = {
  proxy1: { tcp: 7001, servers: "hex", sendProxy: "v1" },
  proxy2: { tcp: 7002, servers: "hex", sendProxy: "v2" },
  ping: { tcp: 7003, servers: "ping", healthCheck: { send: 'PING "$1"\r\n', expect: `PONG ${SECOND}` } },
  guarded: { tcp: 7004, servers: "app", deny: [BLOCKED], rateLimit: { requests: 2, period: 600 } },
  rawtcp: {
    tcp: 7005,
    servers: "app",
    extraLines: { frontend: [`tcp-request connection reject if { src ${BLOCKED} }`] },
  },
  passed: { tcp: 8443, servers: "tls", sni: ["app.example.com", "*.app.example.com"] },
  others: { tcp: 8443, servers: "app" },
};

const STACK = {
  services: {
    ...Object.fromEntries(
      Object.entries(HTTP_SERVICES).map(([name, keys]) => [
        name,
        { http: 80, https: 443, certificate: "www", servers: "app", hosts: [`${name}.example.com`], ...keys },
      ]),
    ),
    ...TCP_SERVICES,
  },
  appServers: {
    app: { addresses: [FIRST, SECOND] },
    half: { addresses: [FIRST, STOPPED] },
    local: { addresses: [LOOPBACK] },
    named: { addresses: ["app.example.com"] },
    tls: { addresses: [FIRST], port: 8443 },
    h2: { addresses: [FIRST], port: 8082 },
    hex: { addresses: [FIRST], port: 7000 },
    ping: { addresses: [FIRST, SECOND], port: 7001 },
  },
  clients: { unlimited: [OFFICE] },
  haproxy: {
    maxHeaderSize: 24_000,
    acceptProxyFrom: [PROXY],
    extraLines: {
      global: ["setenv STAGE testing"],
      defaults: ["unique-id-format fixed-id"],
      http: ['http-request set-header X-Stage "$STAGE %[unique-id]"', "use_backend extra if { path /extra }"],
      https: ["monitor-uri /ping"],
      sections: [
        "userlist team",
        "user ann insecure-password a",
        "backend extra",
        "mode http",
        "http-request return status 204",
      ],
    },
  },
};

interface Received {
  server: string;
  clientPort: number;
  headers: Record<string, string>;
}

for (const release of TESTABLE_RELEASES)
  describe(`${release}: HAProxy options`, () => {
    const raw = stackOnExistingHosts(release, STACK);
    const spec = specOf(raw);
    const planned = createPlan(spec);
    let sandbox: HaproxySandbox;

    async function start(): Promise<void> {
      sandbox = await HaproxySandbox.open(planned, (await prepareReleaseRoots())[release], (tree, enter) => {
        for (const { path, text } of renderCredentialFiles(validate(raw, "dev").secrets!)) tree.write(path, text);
        tree.write("/etc/resolv.conf", "nameserver 127.0.0.1\n");
        tree.write("/server.pem", SERVER_PEM);
        const script = `${join(import.meta.dirname, "harness/protocolServers.ts")} ${tree.hostPath("/server.pem")}`;
        const [file, ...args] = enter(`cd ${ROOT}; exec ${process.execPath} ${script} ${FIRST} ${SECOND} ${LOOPBACK}`);
        return [spawn(file!, args, { stdio: ["ignore", "inherit", "inherit"] })];
      });
      for (const address of [OFFICE, BLOCKED, PROXY, OFFICE6, BLOCKED6])
        sandbox.run(`ip address add ${address} dev lo`);
    }
    before(start);
    after(() => sandbox.close());

    const request = (service: string, options = "", url = `http://${VIP}/`) =>
      sandbox.curl(url, `-H 'Host: ${service}.example.com' ${options}`);
    const status = (...args: Parameters<typeof request>) => Number(request(...args).split(" ")[1] ?? 0);
    const received = (...args: Parameters<typeof request>) =>
      JSON.parse(request(...args).split("\n\n")[1]!) as Received;
    const repeat = <T>(length: number, action: (index: number) => T) =>
      Array.from({ length }, (_, index) => action(index));
    const waitFor = (read: () => string, expected: string) =>
      until(
        expected,
        () => Promise.resolve(read()),
        (found) => found === expected,
      );
    const waitForStatuses = (backend: string, expected: string) =>
      waitFor(() => sandbox.statistics(backend, "status").join(), expected);

    test("any proxy that reports HTTPS is exempt from the redirect", () => {
      const statusFrom = (source: string, scheme: string) =>
        status("secure", `--interface ${source} -H 'X-Forwarded-Proto: ${scheme}'`);
      assert.deepEqual(
        [statusFrom(OFFICE, "https"), statusFrom(OFFICE, "http"), statusFrom(BLOCKED, "https")],
        [200, 301, 200],
      );
    });

    test("the file follows the stack file, and HAProxy has no warning", () => {
      assertPlanFollowsSpec(spec, planned);
      assert.deepEqual([...checkBackendOptions(spec, planned)], []);
      const check = `chroot ${sandbox.tree.hostPath("")} haproxy -c -dW -f /etc/haproxy/haproxy.cfg`;
      assert.match(sandbox.run(`${check} 2>&1 && echo accepted`), /accepted\n$/);
    });

    test("weights", () => {
      assert.equal(repeat(8, () => received("weights").server).filter((each) => each === FIRST).length, 6);
    });

    test("backupServers get requests only while the other servers are down", async () => {
      assert.deepEqual(
        repeat(2, () => received("standby").server),
        [SECOND, SECOND],
      );
      await waitForStatuses("failed", "UP,DOWN");
      assert.equal(received("failed").server, FIRST);
    });

    test("balance: uri", () => {
      assert.equal(received("uri").server, received("uri").server);
    });

    test("httpReuse reuses connections to a loopback server, and is off by default", () => {
      const countConnections = (service: string) =>
        new Set(request(service, `http://${VIP}/ `.repeat(7)).match(/"server":"[^"]+","clientPort":\d+/g)).size;
      assert.ok(countConnections("reuse") <= 4);
      assert.equal(countConnections("plain"), 8);
      assert.equal(received("reuse").server, LOOPBACK);
    });

    test("a server with a DNS name follows a new address", async () => {
      assert.equal(received("named").server, FIRST);
      sandbox.curl(`http://${FIRST}:8080/dns/${SECOND}`);
      await waitFor(() => received("named").server, SECOND);
    });

    test("healthCheck: none, and send with expect", async () => {
      assert.deepEqual(sandbox.statistics("unchecked", "status"), ["no check", "no check"]);
      assert.equal(status("unchecked"), 200);
      await waitForStatuses("ping", "DOWN,UP");
    });

    test("the state file for a reload keeps a server with a DNS name, and omits unchecked servers", () => {
      const [socket, config] = ["/run/haproxy/admin.sock", "/etc/haproxy/haproxy.cfg"].map((path) =>
        sandbox.tree.hostPath(path),
      );
      const state = sandbox.run(`cd ${ROOT}/core; STATE=/nonexistent; . tiers/balancer/server/haproxy-state.sh
        sh push/server/ask.sh unix ${socket} 'show servers state' | render_server_state - ${config}`);
      assert.match(state, / named 1 named-1 198\.51\.100\.3\d 2 0 /);
      assert.doesNotMatch(state, /unchecked/);
    });

    test("serverTls verifies the name and the CA, and errorPages replaces the 503", async () => {
      await waitForStatuses("wrongname", "DOWN");
      await waitForStatuses("wrongca", "DOWN");
      assert.equal(status("tls"), 200);
      assert.match(request("wrongca"), /^HTTP\S+ 503 [^]*\n<p>Down<\/p>\n$/);
    });

    test("grpc forwards HTTP/2 with trailers, with and without TLS", () => {
      const options = "--http2-prior-knowledge -H 'Content-Type: application/grpc' -H 'TE: trailers' -d call";
      assert.match(request("grpc", options), /^HTTP\/2 200[^]*^grpc-status: 0$/m);
      assert.match(request("grpctls", options, `https://${VIP}/`), /^HTTP\/2 200[^]*^grpc-status: 0$/m);
    });

    test("sendProxy reports the client's address", () => {
      const readBytes = (port: number) => sandbox.curl(`http://${VIP}:${port}/`, `--http0.9 --interface ${OFFICE}`);
      assert.ok(Buffer.from(readBytes(7001), "hex").toString().startsWith(`PROXY TCP4 ${OFFICE} ${VIP} `));
      assert.match(readBytes(7002), /^0d0a0d0a000d0a515549540a2111000cc000020a/);
    });

    test("acceptProxyFrom takes the client's address from listed proxies only", () => {
      const text = `PROXY TCP4 192.0.2.99 ${VIP} 1000 80\\r\\nGET / HTTP/1.0\\r\\nHost: plain.example.com\\r\\n\\r\\n`;
      const sendFrom = (source: string) =>
        sandbox.run(`printf '${text}' | curl -s -m 5 --interface ${source} telnet://${VIP}:80`);
      assert.match(sendFrom(PROXY), /"x-real-ip":"192\.0\.2\.99"/);
      assert.match(sendFrom(OFFICE), /^HTTP\S+ 400/);
    });

    test("sni passes TLS through to the matching service", () => {
      const handshake = (name: string) =>
        sandbox.run(`openssl s_client -servername ${name} -connect ${VIP6}:8443 </dev/null 2>&1`);
      for (const name of ["APP.example.com", "eu.app.example.com"])
        assert.match(handshake(name), /subject=CN ?= ?app\.example/);
      assert.match(handshake("myapp.example.com"), /no peer certificate/);
      assert.ok(sandbox.statistics("others", "stot").includes("1"));
    });

    test("requestHeaders and responseHeaders set literal text, and remove headers", () => {
      const { headers } = received("headers", "-H 'X-Debug: 1' -H 'X-Text: client'");
      assert.deepEqual([headers["x-text"], headers["x-debug"]], [SPECIAL_TEXT, undefined]);
      assert.deepEqual(request("headers").match(/^x-.*/gm), [`x-long: ${LONG_VALUE}`, `x-text: ${SPECIAL_TEXT}`]);
    });

    test("compression", () => {
      assert.match(request("headers", "--compressed"), /^content-encoding: gzip$[^]*"server"/m);
      assert.doesNotMatch(request("plain", "--compressed"), /content-encoding/);
    });

    test("redirects by host and by path", () => {
      assert.match(
        request("old", "", `http://${VIP}/a?b`),
        /^HTTP\S+ 308 [^]*^location: https:\/\/new\.example\.com\/a\?b$/m,
      );
      assert.match(request("moved", "", `http://${VIP}/%6Fld/x`), /^HTTP\S+ 302 [^]*^location: \/a%20b$/m);
      assert.equal(status("moved", "", `http://${VIP}/older`), 200);
    });

    test("hsts is sent only over HTTPS, also with a redirect", () => {
      for (const host of ["moved", "old"])
        assert.match(
          request(host, "", `https://${VIP}/`),
          /^strict-transport-security: max-age=600; includeSubDomains$/m,
        );
      assert.doesNotMatch(request("moved"), /strict-transport/);
    });

    test("maintenance shows the 503 page, except to maintenanceAllow and to the probe of a push", () => {
      assert.match(request("closed"), /^HTTP\S+ 503 [^]*\n<p>Back at 100% soon<\/p>\n$/);
      for (const source of [OFFICE, "127.0.0.1"]) assert.equal(status("closed", `--interface ${source}`), 200);
    });

    test("allow and deny apply to both families, and to clients of a trusted proxy", () => {
      const statusFrom = (source: string) =>
        status("office", `--interface ${source}`, `http://${source.includes(":") ? VIP6 : VIP}/`);
      assert.deepEqual([OFFICE, BLOCKED, VIP].map(statusFrom), [200, 403, 403]);
      assert.deepEqual([OFFICE6, BLOCKED6, VIP6.slice(1, -1)].map(statusFrom), [200, 403, 403]);
      assert.equal(status("cdn", `--interface ${OFFICE} -H 'X-Forwarded-For: ${BLOCKED}'`), 403);
      assert.equal(
        status("cdn", `--interface ${BLOCKED} -H 'X-Forwarded-For: ${OFFICE}' -H 'X-Real-IP: ${OFFICE}'`),
        403,
      );
      assert.equal(status("cdn", `--interface ${OFFICE}`), 200);
    });

    test("no spelling of a protected path bypasses its access rule", () => {
      const statusOf = (path: string) => status("plain", "--path-as-is", `http://${VIP}${path}`);
      assert.deepEqual(["/%61dmin", "/x/../admin"].map(statusOf), [403, release === "debian-11" ? 400 : 403]);
      assert.deepEqual(["/x%2F..%2Fadmin", "/x/..;/admin", "/%61dmin/%zz"].map(statusOf), [400, 400, 400]);
    });

    const statusOfPath = (path: string, options = "") =>
      status("plain", `--path-as-is ${options}`, `http://${VIP}${path}`);

    test("`allow` covers the URLs that applications route to a protected path", () => {
      const aliases = [
        ...["/index.php/admin/users", "/index.php/admin", "/app_dev.php//admin", "/public/index.php/admin"],
        ...["/index%2Ephp/%61dmin", "/index.PHP/admin", "/index.phpadmin", "/index.php;a/admin", "/a.php5/admin"],
        ...["/index.php?/admin/users&a=%", "/admin.json", "/ADMIN/users", "//x/admin", "/\\admin"],
      ];
      for (const path of aliases)
        assert.deepEqual([statusOfPath(path), statusOfPath(path, `--interface ${OFFICE}`)], [403, 200], path);
      assert.equal(statusOfPath("/x\\..\\admin"), 400);
      const others = ["/index.php", "/index.php/administrator", "/index.php/x/admin", "/admin-guide", "/?next=/admin"];
      for (const path of others) assert.equal(statusOfPath(path), 200, path);
      const { headers } = received("plain", "-H 'X-Original-URL: /admin' -H 'X-Rewrite-URL: /admin'");
      assert.ok(!Object.values(headers).includes("/admin"));
    });

    test("`deny`, `basicAuth` and `rateLimit` cover those URLs too", () => {
      const clients = [
        BLOCKED,
        `${OFFICE} -H 'X-Forwarded-For: ${BLOCKED}'`,
        `${VIP} -H 'X-Forwarded-For: ${BLOCKED}'`,
      ];
      assert.deepEqual(
        clients.map((client) => statusOfPath("/shop/index.php/back.office", `--interface ${client}`)),
        [403, 403, 200],
      );
      const staff = `https://${VIP}/index.php/staff`;
      assert.deepEqual(
        [statusOfPath("/index.php/staff"), status("plain", "", staff), status("plain", "-u ann:staff", staff)],
        [301, 401, 200],
      );
      assert.deepEqual(
        ["/login", "/index.php/login", "/LOGIN", "/"].map((path) => statusOfPath(path)),
        [200, 200, 429, 200],
      );
    });

    test("such a URL does not escape the rules of its own service", () => {
      assert.equal(status("private", "", `https://${VIP}/secret.php/api`), 401);
    });

    test("basicAuth", () => {
      assert.match(
        request("private", "", `https://${VIP}/`),
        /^HTTP\S+ 401 [^]*^www-authenticate: Basic realm="private"$/m,
      );
      const logins = ["ann:pass:wörd", "bob:other", "ann:other", "ops:secret"];
      assert.deepEqual(
        logins.map((login) => status("private", `-u ${login}`, `https://${VIP}/`)),
        [200, 200, 401, 401],
      );
    });

    test("rateLimit counts requests per IPv4 address or IPv6 /64, except for clients.unlimited", () => {
      const onOneConnection = request("limited", `http://${VIP}/ `.repeat(3));
      assert.deepEqual(onOneConnection.match(/(?<=HTTP\/1\.1 )\d+/g), ["200", "200", "200", "429"]);
      const statusFrom = (source: string) => status("limited", `--interface ${source}`, `https://${VIP6}/`);
      assert.deepEqual([OFFICE6, OFFICE6, OFFICE6, BLOCKED6].map(statusFrom), [200, 200, 200, 429]);
      assert.deepEqual(
        repeat(4, () => status("limited", `--interface ${OFFICE}`)),
        [200, 200, 200, 200],
      );
      assert.equal(status("limited", `--interface ${BLOCKED} -d ${"x".repeat(9000)}`), 200, "an upload counts once");
    });

    test("deny and rateLimit close the connections of a TCP service", () => {
      const statusFrom = (source: string) => status("any", `--interface ${source}`, `http://${VIP}:7004/`);
      assert.deepEqual([BLOCKED, VIP, VIP, VIP].map(statusFrom), [0, 200, 200, 0]);
    });

    test("stats requires a password only for the statistics page", () => {
      const url = `https://${VIP}/haproxy-stats`;
      assert.deepEqual(
        [status("stats"), status("stats", "", url), status("stats", "-u bob:other", url)],
        [200, 401, 401],
      );
      assert.match(request("stats", "-u ops:secret", url), /Statistics Report/);
    });

    test("an HTTP/2 client may upload 512 kB per round trip", () => {
      const script = `require("node:http2").connect("https://${VIP}", { rejectUnauthorized: false })
        .on("remoteSettings", ({ initialWindowSize }) => { console.log(String(initialWindowSize)); process.exit(); })`;
      assert.equal(sandbox.run(`timeout 30 ${process.execPath} -e '${script}'`), "524288\n");
    });

    test("maxHeaderSize", () => {
      const statusWith = (bytes: number) => status("plain", `-H 'Cookie: a=${"x".repeat(bytes)}'`);
      assert.equal(statusWith(23_900), 200);
      assert.notEqual(statusWith(40_000), 200);
    });

    test("extraLines take effect in every kind of section", () => {
      assert.equal(received("plain").headers["x-stage"], "testing fixed-id");
      assert.equal(status("plain", "", `http://${VIP}/extra`), 204);
      assert.equal(status("unknown", "", `https://${VIP}/ping`), 200);
      assert.deepEqual([status("raw"), status("raw", "-u ann:a")], [403, 200]);
      assert.deepEqual(
        [OFFICE, BLOCKED].map((source) => status("any", `--interface ${source}`, `http://${VIP}:7005/`)),
        [200, 0],
      );
    });

    test("cookie and balance: source keep clients on their server, also in a HAProxy that never saw them", async () => {
      const responses = repeat(2, () => request("cookie"));
      const listServersBySource = () =>
        repeat(
          7,
          (index) => received("source", `--interface ${OFFICE} -H 'X-Forwarded-For: 192.0.2.${index * 30}'`).server,
        );
      const serversBySource = listServersBySource();
      assert.equal(new Set(serversBySource).size, 2);
      await sandbox.close();
      await start();
      assert.deepEqual(repeat(2, listServersBySource), [serversBySource, serversBySource]);
      for (const response of responses) {
        const cookie = /^set-cookie: (SERVERID=\w+)/m.exec(response)![1]!;
        for (const { server } of repeat(2, () => received("cookie", `-b ${cookie}`)))
          assert.ok(response.includes(`"server":"${server}"`));
      }
    });
  });
