import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, describe, test } from "node:test";
import { EncryptedSecret } from "../../../../../core/base/encrypted.ts";
import { insertSecrets } from "../../../../../core/hosts/ownConfigFiles.ts";
import { parseStackFile } from "../../../../../core/config/readStackFile.ts";
import { validateAndPlan } from "../../../../../core/plan/load.ts";
import { renderLoadBalancerFiles } from "../../../../../core/tiers/balancer/render/balancerFiles.ts";
import { extractSecrets } from "../../../../../commands/init/adopt/extractSecrets.ts";
import { generateOwnConfigStack } from "../../../../../commands/init/adopt/generateOwnConfigStack.ts";
import { readLoadBalancerFromFolder } from "../../../../../commands/init/adopt/readLoadBalancer.ts";
import { temporaryFolder } from "../../../../support/folder.ts";
import { CERTIFICATE, PRIVATE_KEY } from "../../../core/config/fixtures/pem.ts";
import { checkFirstIpv6Ports, checkOwnConfigUnchanged } from "../../../../../core/hosts/diff/checkHosts.ts";
import type { Plan } from "../../../../../core/plan/plan.ts";
import { bundleFiles } from "../../../../../core/push/render/bundle.ts";
import { toConfigs } from "../../../../support/state.ts";

const GLOBAL = "global\n stats socket /var/run/haproxy/admin.sock\n";
const KEEPALIVED = "vrrp_instance A\n{\n interface ens3\n virtual_ipaddress {\n  203.0.113.100/24 dev ens4\n }\n}\n";
const INTERNAL_FIRST = `vrrp_instance B {\n interface eth1\n virtual_ipaddress {\n 198.51.100.1\n }\n}\n${KEEPALIVED}`;
const IPV6_BIND = "bind 2001:db8::100";

describe("the operator's own configuration", () => {
  const folder = temporaryFolder();
  after(() => folder.remove());

  function writeFolder(files: Record<string, string>): string {
    const root = mkdtempSync(join(folder.path, "files-"));
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    return root;
  }

  function init(...hosts: Record<string, string>[]) {
    const found = hosts.map((files, at) =>
      readLoadBalancerFromFolder(
        `ops@203.0.113.1${at}`,
        writeFolder({ "haproxy.cfg": GLOBAL, "keepalived.conf": KEEPALIVED, ...files }),
        `lb${at}`,
      ),
    );
    return generateOwnConfigStack("acme", found, PRIVATE_KEY);
  }

  /** Plans one adopted host with IPv6. `added` has the lines that ha-cluster adds to both files. */
  function planWithIpv6(haproxy: string, keys: object = {}, hostFiles = {}) {
    const { text, files } = init(hostFiles);
    const { raw } = parseStackFile(text.replace(/( +)ipv4: 203\.0\.113\.(\d+)/g, '$&\n$1ipv6: "2001:db8::$2"'));
    const config = {
      ...raw,
      machines: { ...(raw.machines as object), privateKey: PRIVATE_KEY },
      rootSecret: new EncryptedSecret(),
      external: { ipv6: { prefix: "2001:db8::/64", gateway: "2001:db8::1" } },
      ...keys,
    };
    const project = writeFolder({ ...files, "load-balancers/lb0/etc/haproxy/haproxy.cfg": haproxy });
    const { plan, problems, warnings } = validateAndPlan(config, "acme", new Date(), undefined, project);
    const rendered = plan
      ? renderLoadBalancerFiles(plan, plan.loadBalancers[0]!)
          .map((file) => file.text)
          .join("")
      : "";
    const added: string[] = rendered.match(/\S.*(?= # added by ha-cluster)/g) ?? [];
    const [refused, warned] = [problems, warnings].map((all) => all.map(({ path }) => path.replace(/.*\/|\)/g, "")));
    return { plan, warnings, rendered, added, binds: added.filter((line) => line.startsWith("bind")), refused, warned };
  }

  test("only the runtime socket, the IPv6 bind and the IPv6 VIP are added", () => {
    const haproxy = "# web\nlisten a\n\tbind :80 # all\n";
    const { rendered, added } = planWithIpv6(haproxy);
    assert.deepEqual(added, [
      "global",
      "stats socket /run/haproxy/admin.sock mode 600 level admin expose-fd listeners",
      `${IPV6_BIND}:80 transparent`,
      "virtual_ipaddress_excluded {",
      "2001:db8::100/128 dev ens4",
      "}",
    ]);
    assert.ok(rendered.replaceAll(/.* # added by ha-cluster\n/g, "").startsWith(haproxy + KEEPALIVED));
    assert.ok(!planWithIpv6(GLOBAL).added.join().includes("socket"));
  });

  for (const [lines, expected] of Object.entries({
    'bind 203.0.113.100:443 id 3 transparent ssl crt "/a b"': [':443 transparent ssl crt "/a b"'],
    "bind *:80,ipv4@0.0.0.0:8000-8010": [":80 transparent", ":8000-8010 transparent"],
    "bind :80 name any\nlisten b\nbind 203.0.113.100:80 name vip": [":80 transparent name vip"],
    "bind 127.0.0.1:80,203.0.113.10:81,/run/a.sock": [],
    "bind :80\nbind :::80 v6only": [],
    "bind :80\nbind 2001:db8:0::100:80": [],
    "bind :80\ndisabled": [],
    "peers p\nbind :1024": [],
  }))
    test(`IPv6 binds for ${JSON.stringify(lines)}`, () => {
      const { binds, refused } = planWithIpv6(`listen a\n${lines}\n`);
      assert.deepEqual([refused, binds], [[], expected.map((rest) => IPV6_BIND + rest)]);
    });

  test("ports other than 80 and 443 get no IPv6 until ipv6Ports selects them", () => {
    const haproxy = "listen a\nbind :80\nbind :8404\n";
    const refused = checkFirstIpv6Ports(planWithIpv6(haproxy).plan!, { configs: {} });
    assert.deepEqual(
      refused.map(({ path }) => path),
      ["ownConfig.ipv6Ports"],
    );
    const { binds, warned } = planWithIpv6(haproxy, { ownConfig: { folder: "load-balancers", ipv6Ports: [80] } });
    assert.deepEqual([binds, warned], [[`${IPV6_BIND}:80 transparent`], []]);
  });

  const withPorts = (...ipv6Ports: number[]) => ({ ownConfig: { folder: "load-balancers", ipv6Ports } });

  test("a port in ipv6Ports that nothing binds causes a warning", () => {
    const { warnings } = planWithIpv6("listen a\nbind :80,:443\n", withPorts(80, 433));
    assert.deepEqual(
      warnings.map(({ cause }) => cause.split(",")[0]),
      ["lists 433"],
    );
  });

  for (const lines of ["listen stats\nbind :::8404 v4v6", "global\nstats socket ipv6@:8404"])
    test(`${JSON.stringify(lines)} outside ipv6Ports is refused until IPv6 is deployed`, () => {
      const { plan, warned } = planWithIpv6(`${lines}\nlisten a\nbind :80\n`, withPorts(80));
      const checkAfter = (before: Plan) => {
        const bundles = { "lb-dc1": bundleFiles(renderLoadBalancerFiles(before, before.loadBalancers[0]!)) };
        return checkFirstIpv6Ports(plan!, { configs: toConfigs(bundles) });
      };
      const withoutIpv6Vip = planWithIpv6(lines, { vips: { a: { ipv4: "203.0.113.100" } } }).plan!;
      assert.match(checkAfter(withoutIpv6Vip)[0]!.cause, /port 8404/);
      assert.deepEqual([checkAfter(plan!), warned], [[], ["haproxy.cfg:2"]]);
    });

  test("the host's IPv6 address and route go on the VIP's interface", () => {
    const { rendered } = planWithIpv6(
      GLOBAL,
      { interfaces: { external: "eth1" } },
      { "keepalived.conf": INTERNAL_FIRST },
    );
    assert.match(rendered, /^ens4 2001:db8::10\/64 2001:db8::1\niface ens4 inet6/m);
  });

  test("a VIP can come from a separate range", () => {
    const vips = { a: { ipv4: "203.0.113.100", ipv6: "2001:db8:99::1" } };
    const { binds, warned } = planWithIpv6("listen a\nbind :80\n", { vips });
    assert.deepEqual([binds, warned], [["bind 2001:db8:99::1:80 transparent"], ["vips.a.ipv6"]]);
  });

  test("rules that treat IPv6 clients differently cause a warning with their line", () => {
    const flagged = [
      "bind www:81",
      "acl a src 192.0.2.0/24",
      "tcp-request connection reject if !{ src -f /l }",
      "acl c src 203.0.113.0/24 fc00::/7",
      "http-request deny if { path /c } { hdr_ip(X-Real-IP) 203.0.113.0/24 }",
      "http-request deny if !{ var(txn.ip) -m ip -f /l }",
      "http-request track-sc0 src",
      "stick-table size 1k type ip",
      "use_backend b if { dst 203.0.113.100 }",
    ];
    const fine = [
      "bind :80",
      "acl b src 192.0.2.1",
      "acl b src 2001:db8::1",
      "acl local src 127.0.0.1 ::1",
      "acl d hdr(x-real-ip) -m found",
      "stick-table type ipv6",
      "stick on src",
    ];
    const { warned } = planWithIpv6(["listen a", ...flagged, ...fine].join("\n"));
    assert.deepEqual(
      warned,
      flagged.map((_, at) => `haproxy.cfg:${at + 2}`),
    );
  });

  test("a stick table that cuts off IPv6 addresses causes a warning with its line", () => {
    const warn = (...lines: string[]) => planWithIpv6(["listen a", "bind :80", ...lines].join("\n")).warned;
    for (const [key, tooShort, enough] of [
      ["base32+src", "binary len 8", "binary len 20"],
      ["url32+src", "binary len 16", "binary"],
      ["src,ipmask(32,64)", "binary len 4", "binary len 16"],
      ["src,ipmask(32,64)", "string len 15", "string len 39"],
      ["req.hdr(X-Forwarded-For)", "string len 16", "string"],
    ]) {
      const track = `http-request track-sc0 ${key!}`;
      assert.deepEqual(warn(`stick-table type ${tooShort!} size 1k`, track), ["haproxy.cfg:3"], key);
      assert.deepEqual(warn(`stick-table type ${enough!} size 1k`, track), [], key);
    }
    const table = "type string len 15 size 1k";
    assert.deepEqual(warn("stick on src table b", "backend b", `stick-table ${table}`), ["haproxy.cfg:5"]);
    assert.deepEqual(warn("stick on src table p/t", "peers p", `table t ${table}`), ["haproxy.cfg:5"]);
    assert.deepEqual(warn(`stick-table ${table}`, "stick on req.cook(id)"), []);
  });

  test("problems name the line or the key", () => {
    for (const text of ["stats auth a:<secret:unset>", "daemon\r\n", PRIVATE_KEY])
      assert.deepEqual(planWithIpv6(GLOBAL + text).refused, ["haproxy.cfg:3"]);
    for (const [path, keys] of Object.entries({
      services: { services: {} },
      "vips.a.ipv4": { vips: { a: { ipv4: "203.0.113.9" } } },
      "ownConfig.folder": { ownConfig: { folder: "missing" } },
      ownConfig: { machines: {} },
      mayDestroy: { mayDestroy: "another-cluster" },
    }))
      assert.equal(planWithIpv6(GLOBAL, keys).refused![0], path);
  });

  test("mayDestroy is accepted", () => {
    assert.deepEqual(planWithIpv6(GLOBAL, { customer: "acme", mayDestroy: "acme" }).refused, []);
  });

  test("adding or removing ownConfig on deployed hosts is refused", () => {
    const own = planWithIpv6(GLOBAL).plan!;
    const node = own.loadBalancers[0]!;
    const generated = { ...own, loadBalancers: [{ ...node, ownConfig: undefined }] };
    const refusedKeys = (before: Plan, now: Plan) => {
      const bundles = { [node.id]: bundleFiles(renderLoadBalancerFiles(before, before.loadBalancers[0]!)) };
      return checkOwnConfigUnchanged(now, { configs: toConfigs(bundles) }).map(({ path }) => path);
    };
    assert.deepEqual(refusedKeys(own, generated), ["ownConfig"]);
    assert.deepEqual(refusedKeys(generated, own), ["ownConfig"]);
    assert.deepEqual(refusedKeys(own, own), []);
  });

  test("a changed secret changes the pushed files, which do not contain it", () => {
    const [one, other] = ["hunter1", "hunter2"].map(
      (a) =>
        planWithIpv6("stats auth a:<secret:a>", { ownConfig: { folder: "load-balancers", secrets: { a } } }).rendered,
    );
    assert.notEqual(one, other);
    assert.doesNotMatch(one!, /hunter/);
  });

  test("init copies referenced files, expands includes, and lists the master first", () => {
    const shared = {
      "haproxy.cfg": "listen a\r\nbind :443 ssl crt /etc/haproxy/certs/\r\nacl a hdr(x-token) -f /etc/haproxy/tokens",
      "certs/a.pem": CERTIFICATE + PRIVATE_KEY,
      tokens: "hunter2\n",
      "unused.lst": "a\n",
    };
    const master = {
      "keepalived.conf": "include conf.d/*.conf",
      "conf.d/a.conf": KEEPALIVED.replace("ens3", "ens3\npriority 150"),
    };
    const { files, secrets, text } = init(shared, { ...shared, ...master });
    assert.deepEqual(Object.keys(files).sort(), [
      "load-balancers/all/etc/haproxy/certs/a.pem",
      "load-balancers/all/etc/haproxy/haproxy.cfg",
      "load-balancers/lb0/etc/keepalived/keepalived.conf",
      "load-balancers/lb1/etc/keepalived/keepalived.conf",
    ]);
    assert.equal(secrets["ownConfig.secrets.private-key-1"], PRIVATE_KEY.trim());
    assert.match(text, /dc1:\s+hostname: lb1/);
    assert.throws(() => init({ "keepalived.conf": "\nvrrp_instance A {\n}" }), /keepalived.conf:2: no vrrp_instance/);
  });

  test("init finds the external interface if the internal instance comes first", () => {
    const { text } = init({ "keepalived.conf": INTERNAL_FIRST, "haproxy.cfg": "listen a\nbind 203.0.113.100:80" });
    assert.match(text, /external: ens4/);
  });

  test("keepalived's variables and conditional lines are evaluated for each host", () => {
    const instance = KEEPALIVED.replace("ens4", "$IF").replace("ens3", "ens3\n@lb1 priority 150\n@main nopreempt");
    const files = { "keepalived.conf": "$IF=eth${N} # uplink\n@lb0 $N=5\n@^lb0 $N=6\n" + instance };
    const { text, warnings } = init(files, files);
    assert.match(text, /dc1:\s+hostname: lb1[^]*external: eth6/);
    assert.deepEqual(warnings.join().match(/@\w+/g), ["@main"]);
    assert.ok(planWithIpv6(GLOBAL, {}, files).added.includes("2001:db8::100/128 dev eth5"));
  });

  test("init refuses an HAProxy fragment by name", () => {
    assert.throws(() => init({ "conf.d/shop.cfg": "listen shop\n" }), /may also load \/etc\/haproxy\/conf.d\/shop.cfg/);
  });

  test("init lists the lines that may still have a secret, and leaves token lists on the hosts", () => {
    const { warnings, files } = init({
      "haproxy.cfg": [
        "acl a req.hdr(X-Origin-Verify) hunter",
        "option httpchk GET / HTTP/1.1\\r\\nX-Api-Key:\\ hunter",
        'tcp-check send "a1 LOGIN monitor hunter"',
        "acl b http_auth_bearer -f /etc/haproxy/tokens",
      ].join("\n"),
      "keepalived.conf": `notify_master "/usr/bin/curl https://chat.example.com/hunter"\n${KEEPALIVED}`,
      tokens: "hunter\n",
    });
    assert.deepEqual(warnings.join().match(/\w+:\d(?= may contain)/g), ["cfg:1", "cfg:2", "cfg:3", "conf:1"]);
    assert.doesNotMatch([...warnings, ...Object.keys(files)].join(), /hunter|tokens/);
  });

  test("secrets are extracted, and inserting them restores the text", () => {
    for (const line of [
      "auth_pass\ta{$&hunter",
      "# stats  auth admin:a#hunter",
      'stats auth "admin:a hunter"',
      "user a groups g password $6$a$hunter",
      "user a insecure-password a\\ hunter",
      'http-request set-header Authorization "Basic hunter=="',
      "reqadd Authorization:\\ Bearer\\ hunter",
      "http-request set-header X-Api-Key hunter if a",
      "http-request deny unless { req.hdr(x-token) -m str a hunter }",
      "tcp-check send AUTH\\ hunter\\r\\n",
      "setenv DB_PASS hunter",
      "@lb1 $PW=hunter",
      "acl a http_auth_bearer -m str hunter",
      'acl a http_auth_bearer,jwt_verify("HS256","hunter") 1',
      'script "/usr/bin/curl -sf -u admin:hunter http://localhost/"',
      'script "/usr/bin/env PGPASSWORD=hunter psql"',
      'script "/usr/bin/mysqladmin -phunter -P3306 ping"',
      'notify "/usr/bin/curl https://a:hunter@example.com/?token=hunter"',
    ]) {
      const secrets = {};
      const text = extractSecrets(line, secrets);
      assert.doesNotMatch(text, /hunter/);
      assert.equal(insertSecrets(text, secrets), line);
    }
    for (const line of [
      "# the password is secret",
      "acl a hdr(authorization) -m found",
      "http-request set-header X-Auth %[src]",
    ])
      assert.equal(extractSecrets(line, {}), line);
  });
});
