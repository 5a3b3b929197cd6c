import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type Plan, createPlan } from "../../../../../core/plan/plan.ts";
import {
  checkTakeover,
  findDroppedConfigRules,
  type TakeoverHost,
} from "../../../../../program/hosts/takeover/checkTakeover.ts";
import { parseHostConfig } from "../../../../../program/hosts/takeover/hostConfig.ts";
import {
  parseLostRuleDigests,
  renderHandwrittenHaproxy,
  renderHandwrittenKeepalived,
} from "../../../../support/handwrittenConfigs.ts";
import { ipv4StackOnExistingHosts, type RawStack, specOf } from "../../../../support/specs.ts";
import { splitConfigLines } from "../../../../../core/base/configLine.ts";

const HAPROXY = "/etc/haproxy/haproxy.cfg";
const WEB = { http: 80, https: 443, certificate: "www", servers: "app", healthCheck: "/up" };

function planWith(changes: RawStack = {}, acceptLostRules: string[] = []): Plan {
  const raw = ipv4StackOnExistingHosts();
  const machines = { ...(raw["machines"] as RawStack), acceptLostRules };
  return createPlan(specOf({ ...raw, machines, services: { web: WEB }, ...changes }));
}

const PLAN = planWith();

function host(haproxy: string, keepalived = "", name = "lb1"): TakeoverHost {
  return {
    name,
    config: {
      haproxy: splitConfigLines(HAPROXY, haproxy),
      keepalived: splitConfigLines("/etc/keepalived/keepalived.conf", keepalived),
      unmodifiedPackageFiles: ["/etc/haproxy/errors/400.http"],
    },
  };
}

/** An HAProxy configuration that the plan fully preserves, plus the given lines in each section. */
function site({ global = "", defaults = "", frontend = "", backend = "" } = {}): string {
  return `global
  ${global}
defaults
  mode http
  ${defaults}
frontend site
  bind *:80 # plain HTTP
  ${frontend}
  default_backend pool
backend pool
  server one 198.51.100.31:8080 check inter 2s
  ${backend}
`;
}

function instance(lines: string): string {
  return `vrrp_instance A\n{\n virtual_router_id 12 ! a comment\n virtual_ipaddress { 203.0.113.100/24 dev eth0 }\n${lines}\n}`;
}

const lost = (from: TakeoverHost, planned = PLAN): string[] =>
  findDroppedConfigRules(planned, from).map(({ text }) => text);

describe("HAProxy", () => {
  const kept = {
    global: ["daemon", "log /dev/log\tlocal1 notice", "ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets"],
    defaults: ["timeout client  50000", "balance roundrobin", "errorfile 400 /etc/haproxy/errors/400.http"],
    frontend: [
      "bind 203.0.113.100:443 ssl crt /etc/ssl/site.pem alpn h2,http/1.1",
      "option forwardfor",
      "http-request set-header X-Forwarded-Proto https if { ssl_fc }",
      "acl unused src 192.0.2.1",
    ],
    backend: ["option httpchk GET /up", "server two 198.51.100.32:8080", "default-server inter 3s fall 3"],
  };
  const dropped = {
    global: ["log 192.0.2.5:514 local0", "lua-load /etc/haproxy/a.lua", "ssl-default-bind-options ssl-min-ver TLSv1.3"],
    defaults: ["timeout client 5m", "balance source", "errorfile 503 /etc/haproxy/errors/503.http"],
    frontend: [
      ...["bind :9000", "bind :80,:9000", "bind :8000-8010", "bind 127.0.0.1:80", "bind :::80 v6only", "bind :443"],
      ...["bind :80 accept-proxy", "bind :443 ssl crt /a.pem verify required", "bind :443 ssl crt /a.pem crt /b.pem"],
      "http-request deny if { path_beg /internal }",
      "http-request auth realm team unless { http_auth(team) }",
      'http-response set-header Strict-Transport-Security "max-age=600; # not a comment"',
      "http-request set-header X-Forwarded-Proto https",
      "redirect scheme https if !{ ssl_fc }",
      "use_backend pool if { src 192.0.2.1 }",
      "a-directive-from-the-future on",
    ],
    backend: [
      ...["balance leastconn", "cookie ID insert", "option httpchk GET /other", "timeout server 0"],
      ...["server two 198.51.100.32:8080 backup", "server two 198.51.100.32:8080 weight 5", "server x 192.0.2.9:8080"],
    ],
  };
  for (const [section, lines] of Object.entries(kept))
    for (const line of lines)
      test(`kept in ${section}: ${line}`, () => assert.deepEqual(lost(host(site({ [section]: line }))), []));
  for (const [section, lines] of Object.entries(dropped))
    for (const line of lines)
      test(`lost in ${section}: ${line}`, () => assert.deepEqual(lost(host(site({ [section]: line }))), [line]));

  test("a host without files, or without a proxy, loses nothing", () => {
    assert.deepEqual(lost(host("")), []);
    assert.deepEqual(lost(host("global\n  ssl-default-bind-ciphers RSA+AES\ndefaults\n  errorfile 500 /x")), []);
  });

  test("an ACL is listed with the lost rule that uses it", () => {
    const lines = ["acl vpn src 192.0.2.0/24", "http-request deny if !vpn"];
    assert.deepEqual(lost(host(site({ frontend: lines.join("\n") }))), lines);
  });

  test("a listener in TCP mode is not kept by an HTTP service", () => {
    assert.deepEqual(lost(host("listen raw :80\n  server one 198.51.100.31:8080")), ["bind :80"]);
  });

  test("a wildcard listener is lost if one VIP does not serve its port", () => {
    const vips = { www: { ipv4: "203.0.113.100", primary: true }, mail: { ipv4: "203.0.113.101" } };
    const [rule] = findDroppedConfigRules(
      planWith({ vips, services: { web: { ...WEB, vips: ["www"] } } }),
      host(site()),
    );
    assert.equal(rule?.reason, "no service listens on 203.0.113.101:80");
  });

  test("balancing, server options and raw lines are kept once the stack file has them", () => {
    const backend = "balance leastconn\nserver two 198.51.100.32:8080 weight 5 backup send-proxy\nfullconn 100";
    const keys = { balance: "leastconn", weights: { "app-2": 5 }, backupServers: ["app-2"], sendProxy: "v1" };
    const web = { ...WEB, ...keys, extraLines: { backend: ["fullconn 100"] } };
    assert.deepEqual(lost(host(site({ backend })), planWith({ services: { web } })), []);
  });

  test("a redirect and a route are kept once the stack file has them", () => {
    const rules = ["redirect scheme https if !{ ssl_fc }", "acl is_api hdr(host) -i api.example.com"];
    const frontend = ["bind :443 ssl crt /a.pem", ...rules, "use_backend api if is_api"].join("\n");
    const existing = host(`${site({ frontend })}backend api\n  server a 198.51.100.41:8080`);
    const appServers = { app: { addresses: ["198.51.100.31"] }, api: { addresses: ["198.51.100.41"] } };
    const web = { ...WEB, redirect: true };
    const api = { ...web, servers: "api", hosts: ["api.example.com"] };
    assert.deepEqual(lost(existing, planWith({ appServers, services: { web, api } })), []);
    const otherHost = { web: WEB, api: { ...api, hosts: ["other.example.com"] } };
    assert.deepEqual(lost(existing, planWith({ appServers, services: otherHost })), [
      ...rules,
      "use_backend api if is_api",
    ]);
  });
});

describe("keepalived", () => {
  test("the sample configurations of the other tests lose no rules", () => {
    const files = { vip: "203.0.113.100", internalVip: PLAN.internal.vip, password: "x", certificate: "/a.pem" };
    const handMade = { ...files, backends: ["198.51.100.31:8080"] };
    const planned = planWith({ vrrp: { routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" } });
    assert.deepEqual(
      lost(host(renderHandwrittenHaproxy(handMade), renderHandwrittenKeepalived(handMade)), planned),
      [],
    );
  });

  for (const [lines, expected] of [
    ["state MASTER\npriority 150\ntrack_interface { eth1 }", []],
    ["nopreempt", ["nopreempt"]],
    ["advert_int 5", ["advert_int 5"]],
    ["notify_master /usr/local/bin/page", ["notify_master /usr/local/bin/page"]],
    ["virtual_ipaddress {\n 203.0.113.105\n}", ["virtual_ipaddress 203.0.113.105"]],
    ["virtual_routes {\n 192.0.2.0/24 dev eth0\n}", ["virtual_routes", "192.0.2.0/24 dev eth0"]],
    ["unicast_peer { 203.0.113.12 }", ["unicast_peer 203.0.113.12"]],
    ["authentication {\n auth_type AH\n auth_pass x\n}", ["authentication auth_type AH"]],
  ] as const)
    test(`in an instance: ${lines.replaceAll("\n", " ")}`, () => {
      assert.deepEqual(lost(host("", instance(lines))), expected);
    });

  test("a script that tests for HAProxy is kept, and any other script is lost", () => {
    const tracking = (command: string): TakeoverHost =>
      host("", `vrrp_script alive {\n script "${command}"\n}\n${instance("track_script { alive }")}`);
    assert.deepEqual(lost(tracking("/usr/bin/killall -0 haproxy")), []);
    assert.deepEqual(lost(tracking("/bin/probe")), ["vrrp_script alive", 'script "/bin/probe"', "track_script alive"]);
  });

  test("a virtual server and an instance for another VIP are lost", () => {
    const text = "virtual_server 192.0.2.1 53{\n protocol UDP\n}\nvrrp_instance B { virtual_ipaddress { 192.0.2.1 } }";
    assert.deepEqual(lost(host("", text)), [
      ...["virtual_server 192.0.2.1 53", "protocol UDP"],
      ...["vrrp_instance B", "virtual_ipaddress", "192.0.2.1"],
    ]);
  });
});

describe("passwords", () => {
  const haproxyLines = [
    "userlist team\nuser ann insecure-password XYZZY groups staff",
    "userlist team\nuser bob password $6$XYZZY",
    "stats\tauth  ann:XYZZY",
    'http-request set-header Authorization "Basic XYZZY"',
    "http-request set-header X-Backend-Login XYZZY",
    "reqadd Authorization:\\ Basic\\ XYZZY",
    "http-request deny unless { req.hdr(authorization) -m str XYZZY }",
    "http-request deny unless { hdr(X-Origin) -m str XYZZY }",
    "option httpchk GET / HTTP/1.1\\r\\nAuthorization:\\ Basic\\ XYZZY",
    "http-check send meth GET uri /?t=XYZZY hdr Authorization XYZZY",
    "tcp-check send AUTH\\ XYZZY\\r\\n",
    "http-request redirect location https://ann:XYZZY@example.com/",
    "dynamic-cookie-key XYZZY",
    "http-request deny # XYZZY",
  ];
  const keepalivedLines = ["auth_pass XYZZY", "auth_pass a}XYZZY", 'notify "/bin/mysql -pXYZZY"', "$PW=XYZZY"];
  for (const [line, from] of [
    ...haproxyLines.map((backend) => [backend, host(site({ backend }))] as const),
    ...keepalivedLines.map((each) => [each, host("", `vrrp_instance B {\n${each}\n}`)] as const),
  ])
    test(`are hidden in: ${line.replace("\n", " ")}`, () => {
      const loss = checkTakeover(PLAN, [from]);
      assert.ok(loss);
      assert.doesNotMatch(JSON.stringify(loss), /XYZZY/);
    });

  test("do not affect the digest", () => {
    const [first, second] = ["a", "b"].map((word) =>
      checkTakeover(PLAN, [host(site({ backend: `stats auth u:${word}` }))]),
    );
    assert.deepEqual(parseLostRuleDigests(first!.fix), parseLostRuleDigests(second!.fix));
  });
});

describe("accepting lost rules", () => {
  const common = site({ frontend: "bind :9000" });
  const hosts = [host(common), host(common, "", "lb2"), host(common, instance("nopreempt"), "lb3")];
  const refusal = checkTakeover(PLAN, hosts)!;
  const accepted = planWith({}, parseLostRuleDigests(refusal.fix));

  test("a rule is listed once, with file and line, and with its hosts if not all have it", () => {
    assert.deepEqual(refusal.hosts, ["lb1", "lb2", "lb3"]);
    assert.deepEqual(refusal.message.split(/\n +/).slice(1), [
      `${HAPROXY}:8: frontend site: bind :9000 (no service listens on 203.0.113.100:9000)`,
      "/etc/keepalived/keepalived.conf:5 (lb3): vrrp_instance A: nopreempt",
    ]);
    assert.equal(parseLostRuleDigests(refusal.fix).length, 2);
  });

  test("the printed line accepts the loss, also after some hosts were taken over", () => {
    assert.equal(checkTakeover(accepted, hosts), undefined);
    assert.equal(checkTakeover(accepted, [hosts[0]!, host("", "", "lb2"), host("", "", "lb3")]), undefined);
  });

  test("a new comment keeps the acceptance valid", () => {
    assert.equal(checkTakeover(accepted, [host(`# note\n\n${common}`)]), undefined);
  });

  test("a new rule stops the run again, and the new line still covers the other hosts", () => {
    const changed = hosts.with(1, host(`${common}  http-request deny`, "", "lb2"));
    const again = checkTakeover(accepted, changed)!;
    assert.deepEqual(again.hosts, ["lb2"]);
    assert.equal(checkTakeover(planWith({}, parseLostRuleDigests(again.fix)), changed), undefined);
  });
});

test("truncated output from a host is not parsed as a configuration", () => {
  const output = `haproxy\t${HAPROXY}\t3\t\tbind :80\n`;
  assert.equal(parseHostConfig(output), undefined);
  assert.deepEqual(parseHostConfig(`${output}end\n`)?.haproxy, [{ file: HAPROXY, line: 3, text: "\tbind :80" }]);
});
