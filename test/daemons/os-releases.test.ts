import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import {
  type HaproxyFeatures,
  type KeepalivedFeatures,
  DAEMON_FEATURES_BY_OS_RELEASE,
} from "../../core/tiers/balancer/plan/osReleases.ts";
import { type ChrootResult, OverlayRoot } from "./harness/overlayRoot.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";

/** One probe per feature. Most check that the daemon accepts a configuration without warnings. */
type Probes<Row> = { [Name in Exclude<keyof Row, "version">]: (tree: OverlayRoot) => boolean };

/** reloads.test.ts covers `logsReloadResult`. The other two omitted features are present in every testable release. */
const KEEPALIVED_PROBES: Probes<
  Omit<KeepalivedFeatures, "logsReloadResult" | "acceptsVipTrafficByDefault" | "preemptsImmediately">
> = {
  supportsConfigTest: (tree) => keepalivedAccepts(tree, ""),
  supportsScriptSecurity: (tree) =>
    keepalivedAccepts(tree, renderGlobalDefs("script_user root", "enable_script_security")),
  supportsGarpRefresh: (tree) => keepalivedAccepts(tree, renderGlobalDefs("vrrp_garp_master_refresh 1")),
  supportsSyncGroupTrackScript: (tree) => keepalivedAccepts(tree, trackingGroup()),
  supportsTrackFile: (tree) =>
    keepalivedAccepts(
      tree,
      `track_file fault {\n    file "/tmp/fault"\n}\n${trackingGroup().replace("track_script {", "track_file {\n        fault\n    }\n    track_script {")}`,
    ),
  needsNativeIpv6Keyword: (tree) => !keepalivedAccepts(tree, renderVrrpInstance("2001:db8::3/128 dev eth0")),
  advertisesLinkLocalAddress: (tree) => !keepalivedAccepts(tree, renderVrrpInstance("2001:db8::3/128 dev eth0")),
  hasDebianUnit: (tree) => !tree.read("/usr/lib/systemd/system/keepalived.service").includes("KillMode="),
  supportsUnicastTtl: (tree) =>
    keepalivedAccepts(
      tree,
      renderVrrpInstance("fe80::5:1/128 dev eth0")
        .replace("unicast_src_ip", "unicast_ttl 255\n    unicast_src_ip")
        .replace("2001:db8::2\n", "2001:db8::2 min_ttl 255\n"),
    ),
};

const HAPROXY_PROBES: Probes<Omit<HaproxyFeatures, "poolsConnectionsBySni">> = {
  // Every version warns about a frontend without timeouts.
  supportsStrictConfigCheck: (tree) =>
    checkHaproxyConfig(tree, renderFrontend(), "").status === 0 &&
    checkHaproxyConfig(tree, renderFrontend()).status !== 0,
  hasMasterSocket: (tree) =>
    tree.read("/usr/lib/systemd/system/haproxy.service").includes("-S /run/haproxy-master.sock"),
  chroot: (tree) =>
    tree.read("/usr/lib/systemd/system/haproxy.service").includes("=/dev/log:/var/lib/haproxy/dev/log\n"),
  supportsExposeFdListeners: (tree) =>
    haproxyAccepts(tree, renderGlobalSection("stats socket /run/admin.sock expose-fd listeners")),
  hardStopAfter: (tree) => haproxyAccepts(tree, renderGlobalSection("hard-stop-after 10m")),
  fdHardLimit: (tree) => haproxyAccepts(tree, renderGlobalSection("fd-hard-limit 50000")),
  modernTls: (tree) => haproxyAccepts(tree, renderGlobalSection("ssl-default-bind-options ssl-min-ver TLSv1.2")),
  supportsDefaultBindCurves: (tree) =>
    haproxyAccepts(tree, renderGlobalSection("ssl-default-bind-curves X25519:P-256")),
  canTestOpensslVersion: (tree) =>
    haproxyAccepts(tree, renderGlobalSection(".if openssl_version_atleast(3.5.0)\n.endif")),
  supportsSetVarFmt: (tree) => haproxyAccepts(tree, renderFrontend("http-request set-var-fmt(txn.client) %[src]")),
  prometheus: (tree) => haproxyAccepts(tree, renderFrontend("http-request use-service prometheus-exporter")),
  supportsHttpRequestReturn: (tree) => haproxyAccepts(tree, renderFrontend("http-request return status 404")),
  supportsIdleCloseOnResponse: (tree) => haproxyAccepts(tree, renderFrontend("option idle-close-on-response")),
  supportsHttpCheckSend: (tree) =>
    haproxyAccepts(tree, `${renderFrontend()}backend app\n    option httpchk\n    http-check send hdr Host www\n`),
  supportsIpv6Mask: (tree) =>
    haproxyAccepts(tree, renderFrontend("http-request set-var(txn.client) src,ipmask(32,64)")),
  supportsWaitForBody: (tree) => haproxyAccepts(tree, renderFrontend("http-request wait-for-body time 10s")),
  supportsNormalizeUri: (tree) =>
    haproxyAccepts(
      tree,
      `global\n    expose-experimental-directives\n${renderFrontend("http-request normalize-uri path-strip-dot")}`,
    ),
  supportsBackendOptions: (tree) => haproxyAccepts(tree, renderFrontend("http-after-response del-header Server")),
  // Debian 11 gained this in a security update that a host may lack, so it counts as unsupported there.
  canDeleteHeadersByRegex: (tree) =>
    haproxyAccepts(tree, renderFrontend("http-request del-header ^x -m reg")) &&
    HAPROXY_PROBES.supportsIdleCloseOnResponse(tree),
};

/** Keywords that only some versions accept. They confirm that each root really contains that release's daemons. */
const VERSION_SPECIFIC_KEYWORDS: {
  what: string;
  releases: TestableRelease[];
  isAccepted: (tree: OverlayRoot) => boolean;
}[] = [
  {
    what: "keepalived's data_use_instance",
    releases: ["debian-12", "debian-13"],
    isAccepted: (tree) => keepalivedAccepts(tree, renderGlobalDefs("data_use_instance")),
  },
  {
    what: "keepalived's state_dump_file",
    releases: ["debian-13"],
    isAccepted: (tree) => keepalivedAccepts(tree, renderGlobalDefs("state_dump_file /tmp/state")),
  },
  {
    what: "haproxy's crt-store",
    releases: ["debian-13"],
    isAccepted: (tree) => haproxyAccepts(tree, `crt-store web\n${renderFrontend()}`),
  },
  {
    what: "haproxy's traces (from 3.1)",
    releases: [],
    isAccepted: (tree) => haproxyAccepts(tree, `traces\n${renderFrontend()}`),
  },
];

describe("DAEMON_FEATURES_BY_OS_RELEASE matches the real daemons", () => {
  let roots: Record<TestableRelease, string>;
  before(async () => {
    roots = await prepareReleaseRoots();
  });

  for (const release of TESTABLE_RELEASES) {
    describe(release, () => {
      let tree: OverlayRoot;
      before(() => (tree = new OverlayRoot(roots[release])));
      after(() => tree.remove());
      const row = DAEMON_FEATURES_BY_OS_RELEASE[release];

      test("the daemon versions match", () => {
        assert.ok(tree.run("keepalived --version").output.startsWith(`Keepalived v${row.keepalived.version} `));
        assert.ok(tree.run("haproxy -v").output.includes(`roxy version ${row.haproxy.version}-`));
      });

      for (const name of keys(KEEPALIVED_PROBES)) {
        test(`keepalived: ${name}`, () => assert.equal(KEEPALIVED_PROBES[name](tree), row.keepalived[name]));
      }
      for (const name of keys(HAPROXY_PROBES)) {
        test(`haproxy: ${name}`, () => assert.equal(HAPROXY_PROBES[name](tree), row.haproxy[name]));
      }
      for (const { what, releases, isAccepted } of VERSION_SPECIFIC_KEYWORDS) {
        test(`${what} is ${releases.includes(release) ? "read" : "refused"}`, () => {
          assert.equal(isAccepted(tree), releases.includes(release));
        });
      }
    });
  }
});

function keys<Row extends object>(row: Row): (keyof Row)[] {
  return Object.keys(row) as (keyof Row)[];
}

function keepalivedAccepts(tree: OverlayRoot, text: string): boolean {
  tree.write("/tmp/keepalived.conf", text);
  tree.write("/tmp/check.sh", "#!/bin/sh\n", 0o755);
  const { status, output } = tree.run("keepalived --config-test --use-file=/tmp/keepalived.conf");
  return status === 0 && output === "";
}

function checkHaproxyConfig(tree: OverlayRoot, text: string, strictly = "-dW"): ChrootResult {
  tree.write("/tmp/haproxy.cfg", text);
  return tree.run(`haproxy -c ${strictly} -f /tmp/haproxy.cfg`);
}

function haproxyAccepts(tree: OverlayRoot, text: string): boolean {
  const timeouts = "defaults\n    mode http\n    timeout client 1s\n    timeout connect 1s\n    timeout server 1s\n";
  return checkHaproxyConfig(tree, `${timeouts}${text}`).status === 0;
}

function renderGlobalDefs(...lines: string[]): string {
  return `global_defs {\n${lines.join("\n")}\n}\n`;
}

/** Renders an IPv6 VRRP instance like the ones that ha-cluster generates. */
function renderVrrpInstance(address: string): string {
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
  return `${renderGlobalDefs("script_user root", "enable_script_security")}vrrp_script check {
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
${renderVrrpInstance("2001:db8::3/128 dev eth0")}${renderVrrpInstance("2001:db8::4/128 dev eth0").replace("instance A", "instance B").replace("id 5", "id 6")}`;
}

function renderGlobalSection(line: string): string {
  return `global\n    ${line}\n${renderFrontend()}`;
}

function renderFrontend(line = ""): string {
  return `frontend web\n    mode http\n    bind 127.0.0.1:8404\n    ${line}\n`;
}
