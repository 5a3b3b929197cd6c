import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { EncryptedSecret } from "../../../../../../core/base/encrypted.ts";
import { listSchemaKeys } from "../../../../../../dev/package/stackKeys.ts";
import { stackFileSchema } from "../../../../../../core/config/schema/stackFile.ts";
import type { Secrets } from "../../../../../../core/config/spec.ts";
import { computeClusterChange } from "../../../../../../core/diff/change.ts";
import type { Deployed } from "../../../../../../core/state/deployed.ts";
import { renderConfigTextByServer } from "../../../../../../core/diff/files.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";
import { createRolloutRecord } from "../../../../../../core/diff/rollout.ts";
import { describeLostLogins, fingerprintSecrets } from "../../../../../../core/diff/secretChanges.ts";
import { summarizeDiff } from "../../../../../../core/diff/summarizeDiff.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { listDistinctSites, planServedSite } from "../../../../../../core/tiers/balancer/plan/servedSite.ts";
import { describeLostAccess } from "../../../../../../core/tiers/balancer/diff/describeLostAccess.ts";
import { DerivedSecrets } from "../../../../../../core/secrets/derive.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import {
  CERTIFICATE,
  dualStack,
  ipv4Only,
  type RawStack,
  specOf,
  stackOnExistingHosts,
} from "../../../../../support/specs.ts";
import { stateOf, stateOfHosts } from "../../../../../support/state.ts";

const WWW = { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1" };
const TWO_VIPS = { www: { ...WWW, primary: true }, api: { ipv4: "203.0.113.101" } };
const HTTP_URLS = "http://203.0.113.100/, http://[2001:db8:45:67bb::1]/";
const HTTPS_URLS = "https://203.0.113.100/, https://[2001:db8:45:67bb::1]/";
const HTTPS = { https: 443, certificate: "www" };
const OFFICE = "192.0.2.0/24";
const NO_STATE = parseDeployedState([]);

/** A stack whose service `web` has these keys, on port 80. */
const web = (keys: RawStack = {}, stack: RawStack = {}): RawStack =>
  dualStack({ services: { web: { http: 80, servers: "app", ...keys } }, ...stack });
const tcp = (keys: RawStack = {}): RawStack => dualStack({ services: { queue: { tcp: 5672, ...keys } } });
const unmanaged = (keys: RawStack = {}): RawStack =>
  stackOnExistingHosts("debian-12", {
    services: { web: { http: 80, servers: "old", ...keys } },
    appServers: { app: { addresses: ["192.0.2.8"] }, old: { addresses: ["192.0.2.9"] } },
  });
const acme = (...domains: string[]): RawStack => ({ acme: { domains, email: "ops@example.com" } });
const routed = (slot: number): RawStack =>
  web(
    {},
    {
      external: { routed: true, ipv4: { cidr: "192.0.2.0/24" } },
      nameservers: ["203.0.113.53"],
      vips: { www: { slot } },
    },
  );

/** Returns the deployed state after a run with this stack file. */
function deploy(raw: RawStack, { before = NO_STATE, isComplete = true } = {}): Deployed {
  const plan = createPlan(specOf(raw));
  const record = createRolloutRecord(plan, computeClusterChange(plan, before), before, SAMPLES);
  const components = Object.entries({ Cluster: record, Protection: record.number - (isComplete ? 0 : 1) }).map(
    ([name, rollout]) => ({ urn: `urn:x::${name}`, type: `ha-cluster:index:${name}`, outputs: { rollout } }),
  );
  return parseDeployedState([...(plan.source === "existing" ? stateOfHosts(plan) : stateOf(plan)), ...components]);
}

function listCustomerLines(deployed: Deployed, raw: RawStack): string[] {
  const plan = createPlan(specOf(raw));
  return summarizeDiff(computeClusterChange(plan, deployed), deployed, renderConfigTextByServer(plan, SAMPLES)).flatMap(
    (line) => /(?<=^customers: ).*/.exec(line) ?? [],
  );
}

const { configs, rollout: lastRollout } = deploy(web());

/** Skips the rendering of each stack's files, which are not compared. */
function listLosses(before: RawStack, after: RawStack): string[] {
  const served = listDistinctSites([planServedSite(createPlan(specOf(before)))]);
  return describeLostAccess(createPlan(specOf(after)), { configs, rollout: { ...lastRollout, served } });
}

/** A change, what it takes away, and what undoing it takes away. */
type KeyChange = [before: RawStack, after: RawStack, loss?: string | RegExp, lossOfUndoing?: string | RegExp];

const setting = (keys: RawStack, loss?: string, lossOfUndoing?: string): KeyChange => [
  web(),
  web(keys),
  loss && `${HTTP_URLS}: ${loss}`,
  lossOfUndoing && `${HTTP_URLS}: ${lossOfUndoing}`,
];
const protocol = (keys: RawStack, name: string): KeyChange => [
  unmanaged(),
  unmanaged(keys),
  `${HTTP_URLS}: requests FAIL unless the servers accept ${name}`,
  /accept plain connections$/,
];
const check = (healthCheck: unknown): KeyChange => setting({ healthCheck });

const SERVICE_KEYS: Record<string, KeyChange> = {
  vips: [
    web({ vips: "www" }, { vips: TWO_VIPS }),
    web({ vips: "api" }, { vips: TWO_VIPS }),
    `${HTTP_URLS}: NO LONGER SERVED`,
    "http://203.0.113.101/: NO LONGER SERVED",
  ],
  http: [web(), web({ http: 8080 }), `${HTTP_URLS}: NO LONGER SERVED`, /^http:\/\/203.0.113.100:8080\/, /],
  https: [web(HTTPS), web(), `${HTTPS_URLS}: NO LONGER SERVED`],
  tcp: [tcp(), tcp({ tcp: 5673 }), /^tcp:\/\/203.0.113.100:5672, .*: NO LONGER SERVED$/, /:5673/],
  sni: [
    tcp({ sni: ["a.example.com", "b.example.com"] }),
    tcp({ sni: ["a.example.com"] }),
    "tcp://b.example.com:5672: NO LONGER SERVED",
  ],
  certificate: [
    web(HTTPS, { certificates: { www: acme("example.com", "www.example.com") } }),
    web({ ...HTTPS, certificate: "other" }, { certificates: { other: acme("example.com", "www.example.com") } }),
    "https://example.com/, https://www.example.com/: clients REJECT the placeholder certificate until the ACME order completes",
    /placeholder/,
  ],
  servers: [unmanaged({ servers: "app" }), unmanaged(), `${HTTP_URLS}: answered by other servers (192.0.2.9)`, /other/],
  // A push is rolled back if no server passes the new health check.
  healthCheck: check("/up"),
  "healthCheck.path": check({ path: "/up" }),
  "healthCheck.host": check({ host: "www.example.com" }),
  "healthCheck.status": check({ status: 204 }),
  "healthCheck.send": check({ send: "PING" }),
  "healthCheck.expect": check({ expect: "PONG" }),
  "healthCheck.interval": check({ interval: 5 }),
  "healthCheck.timeout": check({ timeout: 9 }),
  "healthCheck.rise": check({ rise: 3 }),
  "healthCheck.fall": check({ fall: 3 }),
  hosts: [
    web({ hosts: ["example.com", "*.example.com"] }),
    web({ hosts: ["example.com", "www.example.com"] }),
    "http://*.example.com/: NO LONGER SERVED",
  ],
  paths: [
    web({ paths: ["/api", "/shop"] }),
    web({ paths: ["/api"] }),
    "http://203.0.113.100/shop, http://[2001:db8:45:67bb::1]/shop: NO LONGER SERVED",
  ],
  redirect: [web(HTTPS), web({ ...HTTPS, redirect: true }), `${HTTP_URLS}: redirected to HTTPS`],
  "timeouts.server": setting({ timeouts: { server: 5 } }, "requests that take longer than 5 s get 504"),
  "timeouts.tunnel": setting(
    { timeouts: { tunnel: 90 } },
    "WebSockets and TCP connections are closed after 90 idle seconds",
  ),
  "timeouts.queue": [unmanaged(), unmanaged({ timeouts: { queue: 2 } }), /wait longer than 2 s for a worker get 503$/],
  maxConnectionsPerServer: [web(), web({ maxConnectionsPerServer: 4 }), /requests beyond 4 per server wait/],
  maxUploadsPerClient: setting({ maxUploadsPerClient: 2 }, "a client with more than 2 uploads at once gets 429"),
  underscoresInHeaders: setting({ underscoresInHeaders: true }),
  trustedProxies: [
    web({ allow: ["203.0.113.0/24"] }),
    web({ allow: ["203.0.113.0/24"], trustedProxies: [OFFICE] }),
    /the access rules now apply to the clients behind 192.0.2.0\/24/,
    /clients behind 192.0.2.0\/24 get the proxy's address.*\nall services: clients in 192.0.2.0\/24 are REFUSED beyond/,
  ],
  balance: setting({ balance: "leastconn" }),
  "weights.<name>": setting({ weights: { dc1: 2 } }),
  backupServers: setting({ backupServers: ["dc3"] }),
  cookie: setting({ cookie: "SERVER" }),
  httpReuse: setting({ httpReuse: "never" }),
  "serverTls.host": protocol({ serverTls: { host: "app.example.com" } }, "TLS for app.example.com"),
  // The health checks use the CA too.
  "serverTls.ca": [
    unmanaged({ serverTls: { host: "app.example.com" } }),
    unmanaged({ serverTls: { host: "app.example.com", ca: CERTIFICATE } }),
  ],
  sendProxy: protocol({ sendProxy: "v2" }, "PROXY protocol v2"),
  grpc: protocol({ grpc: true }, "HTTP/2"),
  "requestHeaders.set.<name>": setting({ requestHeaders: { set: { "X-Stage": "live" } } }),
  "requestHeaders.remove": setting({ requestHeaders: { remove: ["X-Debug"] } }),
  "responseHeaders.set.<name>": setting({ responseHeaders: { set: { "X-Stage": "live" } } }),
  "responseHeaders.remove": setting({ responseHeaders: { remove: ["Server"] } }),
  hsts: [web(HTTPS), web({ ...HTTPS, hsts: "max-age=60" })],
  redirects: [
    web(),
    web({ redirects: [{ host: "example.com", path: "/old/", location: "/new" }] }),
    "http://example.com/old: redirected to /new",
    "http://example.com/old: no longer redirected to /new",
  ],
  compression: setting({ compression: true }),
  "errorPages.<name>": setting({ errorPages: { 503: "<h1>Sorry</h1>" } }),
  maintenance: setting({ maintenance: true }, "all clients get the 503 MAINTENANCE page"),
  maintenanceAllow: [
    web({ maintenance: true, maintenanceAllow: [OFFICE] }),
    web({ maintenance: true, maintenanceAllow: ["192.0.2.0/28"] }),
    `${HTTP_URLS}: all clients outside 192.0.2.0/28 get the 503 MAINTENANCE page`,
  ],
  allow: setting({ allow: [OFFICE] }, `clients outside ${OFFICE} are REFUSED`),
  deny: setting({ deny: [OFFICE] }, `clients in ${OFFICE} are REFUSED`),
  "basicAuth.<name>": setting({ basicAuth: { ann: new EncryptedSecret() } }, "clients without a password are REFUSED"),
  "rateLimit.requests": setting({ rateLimit: { requests: 5 } }, "clients are REFUSED beyond 5 requests in 10 s"),
  "rateLimit.period": [
    web({ rateLimit: { requests: 5 } }),
    web({ rateLimit: { requests: 5, period: 60 } }),
    /beyond 5 requests in 60 s$/,
  ],
  "stats.path": [
    web({ stats: { users: { ann: new EncryptedSecret() } } }),
    web({ stats: { path: "/admin", users: { ann: new EncryptedSecret() } } }),
    /^http:\/\/203.0.113.100\/admin, .*: HAProxy's statistics page replaces/,
    /haproxy-stats/,
  ],
  "stats.users.<name>": [web(), web({ stats: { users: { ann: new EncryptedSecret() } } }), /haproxy-stats/],
  "extraLines.backend": [web(), web({ extraLines: { backend: ["http-request deny"] } }), /UNKNOWN/, /UNKNOWN/],
  "extraLines.frontend": [tcp(), tcp({ extraLines: { frontend: ["option clitcpka"] } }), /UNKNOWN/, /UNKNOWN/],
};

const KEY_CHANGES: Record<string, KeyChange> = {
  ...Object.fromEntries(Object.entries(SERVICE_KEYS).map(([key, change]) => [`services.<name>.${key}`, change])),
  "vips.<name>.ipv4": [
    web(),
    web({}, { vips: { www: { ...WWW, ipv4: "203.0.113.102" } } }),
    "http://203.0.113.100/: NO LONGER SERVED",
    "http://203.0.113.102/: NO LONGER SERVED",
  ],
  "vips.<name>.ipv6": [
    web({ hosts: ["example.com"] }),
    ipv4Only({ services: { web: { http: 80, hosts: ["example.com"] } } }),
    "http://example.com/ at 2001:db8:45:67bb::1: NO LONGER SERVED",
  ],
  "vips.<name>.slot": [routed(1), routed(2), /NO LONGER SERVED$/, /NO LONGER SERVED$/],
  "vips.<name>.primary": [
    web({}, { vips: TWO_VIPS }),
    web({}, { vips: { www: WWW, api: { ...TWO_VIPS.api, ipv6: "2001:db8:45:67bb::2", primary: true } } }),
    undefined,
    "http://[2001:db8:45:67bb::2]/: NO LONGER SERVED",
  ],
  "vips.<name>.advertised": [
    web({}, { vips: TWO_VIPS }),
    web({}, { vips: { ...TWO_VIPS, api: { ...TWO_VIPS.api, advertised: true } } }),
  ],
  "clients.connections": [
    web(),
    web({}, { clients: { connections: 50 } }),
    "all services: clients are REFUSED beyond 50 connections each",
  ],
  "clients.unlimited": [
    web({ rateLimit: { requests: 5 } }, { clients: { unlimited: [OFFICE] } }),
    web({ rateLimit: { requests: 5 } }),
    /clients in 192.0.2.0\/24 are REFUSED beyond 5 requests.*\n.*clients in 192.0.2.0\/24 are REFUSED beyond 1000 conn/,
  ],
  "clients.abortOnClose": [web(), web({}, { clients: { abortOnClose: false } })],
};

function assertLoss(before: RawStack, after: RawStack, expected: string | RegExp = ""): void {
  const actual = listLosses(before, after).join("\n");
  if (typeof expected === "string") assert.equal(actual, expected);
  else assert.match(actual, expected);
}

describe("what a changed key takes away from clients", () => {
  test("every key under `services`, `vips` and `clients` has a case here", () => {
    const keys = listSchemaKeys(stackFileSchema).map(({ key }) => key);
    assert.deepEqual(
      keys.filter((key) => /^(services|vips|clients)\./.test(key)).sort(),
      Object.keys(KEY_CHANGES).sort(),
    );
  });

  for (const [key, [before, after, loss, lossOfUndoing]] of Object.entries(KEY_CHANGES))
    test(key, () => {
      assertLoss(before, after, loss);
      assertLoss(after, before, lossOfUndoing);
    });
});

describe("lost access is judged by request, not by key", () => {
  const services = (all: RawStack): RawStack => dualStack({ services: all });

  test("renaming a service or a VIP, or adding one, takes nothing away", () => {
    assertLoss(web(), dualStack({ vips: { main: WWW }, services: { site: { http: 80 }, queue: { tcp: 5672 } } }));
  });

  test("a removed service's hosts are lost, unless another service takes them", () => {
    const [www, shop] = ["www", "shop"].map((name) => ({ http: 80, hosts: [`${name}.example.com`] }));
    assertLoss(services({ www, shop }), services({ www }), "http://shop.example.com/: NO LONGER SERVED");
    assertLoss(services({ www, shop }), services({ www: { http: 80 } }));
  });

  test("a new service restricts the requests that it takes from another", () => {
    const admin = { http: 80, hosts: ["example.com"], paths: ["/admin"], allow: [OFFICE] };
    const after = services({ web: { http: 80 }, admin });
    assertLoss(web(), after, `http://example.com/admin: clients outside ${OFFICE} are REFUSED`);
  });

  test("networks are compared by their addresses", () => {
    assertLoss(web({ allow: [OFFICE] }), web({ allow: ["192.0.2.0/25", "192.0.2.128/25"] }));
    assertLoss(web({ allow: [OFFICE] }), web({ allow: [OFFICE], deny: ["203.0.113.7"] }));
    assertLoss(
      web({ allow: [OFFICE, "2001:db8:99::/48"] }),
      web({ allow: [OFFICE] }),
      `${HTTP_URLS}: clients in 2001:db8:99::/48 but outside ${OFFICE} are REFUSED`,
    );
  });

  test("a certificate must still cover its names, and be trusted", () => {
    const ordered = (...domains: string[]): RawStack =>
      web({ ...HTTPS, redirect: false }, { certificates: { www: acme(...domains) } });
    assertLoss(
      ordered("example.com", "www.example.com"),
      ordered("www.example.com", "shop.example.com"),
      "https://example.com/: the certificate no longer covers the name, so clients REJECT it",
    );
    assertLoss(ordered("www.example.com"), web(HTTPS), /^https:\/\/www.example.com\/: .* self-signed/);
    assertLoss(web(HTTPS), ordered("www.example.com"));
  });

  test("the first certificate from a CA turns on the redirect for its names", () => {
    const issued = web(HTTPS, { certificates: { www: acme("www.example.com") } });
    assertLoss(web(HTTPS), issued, "http://www.example.com/: redirected to HTTPS");
  });

  test("the `haproxy` keys apply to all services", () => {
    const haproxy = (keys: RawStack): RawStack => web({}, { haproxy: keys });
    assertLoss(
      web(),
      haproxy({ acceptProxyFrom: [OFFICE] }),
      /^all services: .* FAIL without a PROXY protocol header$/,
    );
    assertLoss(haproxy({ maxHeaderSize: 32_768 }), web(), /^all services: requests with headers larger/);
    assertLoss(web(), haproxy({ extraLines: { http: ["monitor-uri /ping"] } }), /^impact UNKNOWN/);
  });
});

describe("the summary's `customers:` lines", () => {
  const MAINTENANCE = `${HTTP_URLS}: all clients get the 503 MAINTENANCE page`;

  test("replace `no impact`", () => {
    assert.deepEqual(listCustomerLines(deploy(web()), web({ maintenance: true })), [MAINTENANCE]);
    assert.deepEqual(listCustomerLines(deploy(web({ maintenance: true })), web()), ["no impact"]);
  });

  test("are repeated until a run has completed", () => {
    const after = web({ maintenance: true });
    const interrupted = deploy(after, { before: deploy(web()), isComplete: false });
    assert.deepEqual(listCustomerLines(interrupted, after), [MAINTENANCE]);
    assert.deepEqual(listCustomerLines(deploy(after, { before: interrupted }), after), []);
  });

  test("are printed for existing hosts", () => {
    const stack = (keys: RawStack): RawStack =>
      stackOnExistingHosts("debian-12", { services: { web: { http: 80, ...keys } } });
    assert.deepEqual(listCustomerLines(deploy(stack({})), stack({ maintenance: true })), [MAINTENANCE]);
  });
});

test("a removed `basicAuth` user or a replaced password is reported, and a new user is not", () => {
  const raw = web({ basicAuth: { ann: new EncryptedSecret() } });
  const root = "a root secret of the tests, 32 long";
  const derived = new DerivedSecrets(root);
  const withUsers = (users: Record<string, string>): Secrets => ({
    root,
    certificateKeys: {},
    httpUsers: { "services.web.basicAuth": users },
  });
  const deployed = deploy(raw);
  deployed.rollout.secrets = fingerprintSecrets({ appServers: [] }, withUsers({ ann: "one", bob: "two" }), derived);
  const report = (users: Record<string, string>): string[] => describeLostLogins(withUsers(users), derived, deployed);
  assert.deepEqual(report({ ann: "one", bob: "two", eve: "three" }), []);
  assert.deepEqual(report({ ann: "new" }), ["service web: the current password of ann, bob is REFUSED"]);
});

test("a state that does not record what is served never promises that nothing is lost", () => {
  const plan = createPlan(specOf(dualStack()));
  assert.match(describeLostAccess(plan, parseDeployedState(stateOf(plan))).join(), /UNKNOWN/);
});
