import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { type HaproxyFeatures, type KeepalivedFeatures, FEATURES_BY_RELEASE } from "../../core/plan/releases";
import { type Answer, Tree } from "./releases/tree";
import { type Reader, READERS, readerRoots } from "./releases/roots";

/** One probe per feature. Most check that the daemon accepts a configuration without warnings. */
type Probes<Row> = { [Name in Exclude<keyof Row, "version">]: (tree: Tree) => boolean };

/** reloads.test.ts covers `reloadReport`. The other two omitted features are present in every testable release. */
const KEEPALIVED: Probes<Omit<KeepalivedFeatures, "reloadReport" | "acceptsByDefault" | "takesOverAtOnce">> = {
  configTest: (tree) => keepalived(tree, ""),
  scriptSecurity: (tree) => keepalived(tree, globals("script_user root", "enable_script_security")),
  garpRefresh: (tree) => keepalived(tree, globals("vrrp_garp_master_refresh 1")),
  groupTracking: (tree) => keepalived(tree, trackingGroup()),
  nativeIpv6: (tree) => !keepalived(tree, instance("2001:db8::3/128 dev eth0")),
  linkLocalFirst: (tree) => !keepalived(tree, instance("2001:db8::3/128 dev eth0")),
  ownUnit: (tree) => !tree.read("/usr/lib/systemd/system/keepalived.service").includes("KillMode="),
  unicastTtl: (tree) =>
    keepalived(
      tree,
      instance("fe80::5:1/128 dev eth0")
        .replace("unicast_src_ip", "unicast_ttl 255\n    unicast_src_ip")
        .replace("2001:db8::2\n", "2001:db8::2 min_ttl 255\n"),
    ),
};

const HAPROXY: Probes<HaproxyFeatures> = {
  // Every version warns about a frontend without timeouts.
  strictCheck: (tree) => haproxy(tree, frontend(), "").status === 0 && haproxy(tree, frontend()).status !== 0,
  masterSocket: (tree) => tree.read("/usr/lib/systemd/system/haproxy.service").includes("-S /run/haproxy-master.sock"),
  chroot: (tree) =>
    tree.read("/usr/lib/systemd/system/haproxy.service").includes("=/dev/log:/var/lib/haproxy/dev/log\n"),
  exposeListeners: (tree) => takes(tree, global("stats socket /run/admin.sock expose-fd listeners")),
  hardStopAfter: (tree) => takes(tree, global("hard-stop-after 10m")),
  fdHardLimit: (tree) => takes(tree, global("fd-hard-limit 50000")),
  modernTls: (tree) => takes(tree, global("ssl-default-bind-options ssl-min-ver TLSv1.2")),
  defaultCurves: (tree) => takes(tree, global("ssl-default-bind-curves X25519:P-256")),
  prometheus: (tree) => takes(tree, frontend("http-request use-service prometheus-exporter")),
  httpReturn: (tree) => takes(tree, frontend("http-request return status 404")),
  idleClose: (tree) => takes(tree, frontend("option idle-close-on-response")),
  checkSend: (tree) => takes(tree, `${frontend()}backend app\n    option httpchk\n    http-check send hdr Host www\n`),
  masksIpv6: (tree) => takes(tree, frontend("http-request set-var(txn.client) src,ipmask(32,64)")),
  waitsForBody: (tree) => takes(tree, frontend("http-request wait-for-body time 10s")),
  // Debian 11 gained this in a security update that a host may lack, so it counts as unsupported there.
  deleteByExpression: (tree) => takes(tree, frontend("http-request del-header ^x -m reg")) && HAPROXY.idleClose(tree),
};

/** Keywords that only some versions accept. They confirm that each root really contains that release's daemons. */
const SINCE: { what: string; releases: Reader[]; taken: (tree: Tree) => boolean }[] = [
  {
    what: "keepalived's data_use_instance",
    releases: ["debian-12", "debian-13"],
    taken: (tree) => keepalived(tree, globals("data_use_instance")),
  },
  {
    what: "keepalived's state_dump_file",
    releases: ["debian-13"],
    taken: (tree) => keepalived(tree, globals("state_dump_file /tmp/state")),
  },
  {
    what: "haproxy's crt-store",
    releases: ["debian-13"],
    taken: (tree) => takes(tree, `crt-store web\n${frontend()}`),
  },
  { what: "haproxy's traces (from 3.1)", releases: [], taken: (tree) => takes(tree, `traces\n${frontend()}`) },
];

describe("FEATURES_BY_RELEASE matches the real daemons", () => {
  let roots: Record<Reader, string>;
  before(async () => {
    roots = await readerRoots();
  });

  for (const release of READERS) {
    describe(release, () => {
      let tree: Tree;
      before(() => (tree = new Tree(roots[release])));
      after(() => tree.remove());
      const row = FEATURES_BY_RELEASE[release];

      test("the daemon versions match", () => {
        assert.ok(tree.ask("keepalived --version").said.startsWith(`Keepalived v${row.keepalived.version} `));
        assert.ok(tree.ask("haproxy -v").said.includes(`roxy version ${row.haproxy.version}-`));
      });

      for (const name of keys(KEEPALIVED)) {
        test(`keepalived: ${name}`, () => assert.equal(KEEPALIVED[name](tree), row.keepalived[name]));
      }
      for (const name of keys(HAPROXY)) {
        test(`haproxy: ${name}`, () => assert.equal(HAPROXY[name](tree), row.haproxy[name]));
      }
      for (const { what, releases, taken } of SINCE) {
        test(`${what} is ${releases.includes(release) ? "read" : "refused"}`, () => {
          assert.equal(taken(tree), releases.includes(release));
        });
      }
    });
  }
});

function keys<Row extends object>(row: Row): (keyof Row)[] {
  return Object.keys(row) as (keyof Row)[];
}

function keepalived(tree: Tree, text: string): boolean {
  tree.write("/tmp/keepalived.conf", text);
  tree.write("/tmp/check.sh", "#!/bin/sh\n", 0o755);
  const { status, said } = tree.ask("keepalived --config-test --use-file=/tmp/keepalived.conf");
  return status === 0 && said === "";
}

function haproxy(tree: Tree, text: string, strictly = "-dW"): Answer {
  tree.write("/tmp/haproxy.cfg", text);
  return tree.ask(`haproxy -c ${strictly} -f /tmp/haproxy.cfg`);
}

function takes(tree: Tree, text: string): boolean {
  const timeouts = "defaults\n    mode http\n    timeout client 1s\n    timeout connect 1s\n    timeout server 1s\n";
  return haproxy(tree, `${timeouts}${text}`).status === 0;
}

function globals(...lines: string[]): string {
  return `global_defs {\n${lines.join("\n")}\n}\n`;
}

/** Renders an IPv6 VRRP instance like the ones that ha-cluster generates. */
function instance(address: string): string {
  return `vrrp_instance A {
    interface eth0
    virtual_router_id 5
    priority 100
    version 3
    unicast_src_ip 2001:db8::1
    unicast_peer {
        2001:db8::2
    }
    virtual_ipaddress {
        ${address}
    }
}
`;
}

function trackingGroup(): string {
  return `${globals("script_user root", "enable_script_security")}vrrp_script check {
    script "/tmp/check.sh"
    weight -10
}
vrrp_sync_group G {
    group {
        A
        B
    }
    track_script {
        check
    }
}
${instance("2001:db8::3/128 dev eth0")}${instance("2001:db8::4/128 dev eth0").replace("instance A", "instance B").replace("id 5", "id 6")}`;
}

function global(line: string): string {
  return `global\n    ${line}\n${frontend()}`;
}

function frontend(line = ""): string {
  return `frontend web\n    mode http\n    bind 127.0.0.1:8404\n    ${line}\n`;
}
