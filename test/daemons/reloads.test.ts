import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { until } from "../../clients/process/poll.ts";
import { DAEMON_FEATURES_BY_OS_RELEASE } from "../../core/tiers/balancer/plan/osReleases.ts";
import type { Daemon } from "./harness/daemon.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";
import { OverlayRoot } from "./harness/overlayRoot.ts";

const SCRIPTS_FOLDER = join(ROOT, "core");

/** Keeps every connection waiting for a request, so that an old worker with a connection does not exit. */
const HAPROXY = `global
    stats socket /run/haproxy/admin.sock mode 600 level admin expose-fd listeners
defaults
    mode tcp
    timeout client 10m
    timeout server 10m
    timeout connect 1s
frontend web
    bind unix@/run/held.sock
    tcp-request inspect-delay 10m
    tcp-request content accept if { req.len gt 1000 }
`;

describe("the load balancer scripts detect a reload in each OS release's daemons", () => {
  let roots: Record<TestableRelease, string>;
  before(async () => {
    roots = await prepareReleaseRoots();
  });

  for (const release of TESTABLE_RELEASES) {
    describe(release, () => {
      let tree: OverlayRoot;
      before(() => {
        tree = new OverlayRoot(roots[release]);
        mkdirSync(tree.hostPath("/run/haproxy"), { recursive: true });
        mkdirSync(tree.hostPath("/incoming"));
      });
      after(() => tree.remove());

      test("haproxy", async (context) => {
        tree.write("/etc/haproxy/haproxy.cfg", HAPROXY);
        tree.write("/here/ask.sh", readFileSync(join(SCRIPTS_FOLDER, "push/server/ask.pl"), "utf8"), 0o755);
        const daemon = tree.start("haproxy -W -S /run/haproxy-master.sock -f /etc/haproxy/haproxy.cfg");
        try {
          await assertHaproxyReloadDetection(tree, daemon, context);
        } catch (error) {
          throw new Error(`haproxy output:\n${daemon.output}`, { cause: error });
        } finally {
          await daemon.stop();
        }
      });

      test("keepalived", async () => {
        tree.write("/etc/keepalived/keepalived.conf", renderVrrpInstance("198.51.100.200/32"));
        const daemon = tree.start(
          "keepalived --dont-fork --log-console --vrrp --use-file=/etc/keepalived/keepalived.conf",
          "ip link add eth0 type veth peer name other",
          "ip addr add 198.51.100.193/26 dev eth0",
          "ip link set other up",
          "ip link set eth0 up",
        );
        try {
          await assertKeepalivedReloadDetection(
            tree,
            daemon,
            DAEMON_FEATURES_BY_OS_RELEASE[release].keepalived.logsReloadResult,
          );
        } catch (error) {
          throw new Error(`keepalived output:\n${daemon.output}`, { cause: error });
        } finally {
          await daemon.stop();
        }
      });
    });
  }
});

async function assertHaproxyReloadDetection(tree: OverlayRoot, daemon: Daemon, context: TestContext): Promise<void> {
  const ask = (call: string): ShellOutput => callHaproxyScript(tree, call);
  const first = await until(
    "the first worker",
    () => Promise.resolve(ask("haproxy_worker_pid").output),
    (pid) => pid !== "",
  );
  // Since HAProxy 3.0, the worker may respond before the master does.
  await until(
    "the master to list the first worker",
    () => Promise.resolve(ask("haproxy_show_processes | parse_newest_worker_pid").output),
    (pid) => pid === first,
  );
  assert.equal(ask("haproxy_show_processes | parse_master_reload_count").output, "0");
  assert.equal(ask("is_haproxy_reload_complete 0").status, 1);

  const held = connect(tree.hostPath("/run/held.sock"));
  context.after(() => held.destroy());
  await once(held, "connect");
  await until(
    "the first worker to accept the connection",
    () => Promise.resolve(ask(`"$HERE/ask.sh" unix "$HAPROXY_STATS" 'show sess'`).output),
    (sessions) => sessions.includes(" fe=web "),
  );
  let last = first;
  for (const reloads of [0, 1]) {
    daemon.signal("SIGUSR2");
    assert.equal(ask(`wait_for 20 is_haproxy_reload_complete ${reloads}`).status, 0);
    assert.equal(ask("haproxy_show_processes | parse_master_reload_count").output, String(reloads + 1));
    const newest = ask("haproxy_show_processes | parse_newest_worker_pid").output;
    assert.notEqual(newest, last);
    // The previous worker keeps accepting on the shared socket until the master stops it.
    await until(
      "the newest worker to respond on the stats socket",
      () => Promise.resolve(ask("haproxy_worker_pid").output),
      (pid) => pid === newest,
    );
    // The first worker keeps running, because it still has a connection.
    assert.match(ask("haproxy_show_processes").output, new RegExp(`# old workers\\n(.*\\n)*${first} `));
    last = newest;
  }

  tree.write("/etc/haproxy/haproxy.cfg", `${HAPROXY}    nonsense\n`);
  daemon.signal("SIGUSR2");
  await until(
    "the master to count the failed reload",
    () => Promise.resolve(ask("haproxy_show_processes | parse_master_reload_count").output),
    (count) => count === "3",
  );
  assert.notEqual(ask("is_haproxy_reload_complete 2").status, 0);
  assert.equal(ask("haproxy_worker_pid").output, last);

  tree.write("/etc/haproxy/haproxy.cfg", HAPROXY);
  daemon.signal("SIGUSR2");
  assert.equal(ask("wait_for 20 is_haproxy_reload_complete 3").status, 0);
}

/** Reloads keepalived with a new VIP, whose appearance shows that the reload is done, and checks the detection. */
async function assertKeepalivedReloadDetection(tree: OverlayRoot, daemon: Daemon, reported: boolean): Promise<void> {
  const has = (address: string): Promise<unknown> =>
    until(
      `the address ${address}`,
      () => Promise.resolve(daemon.runInNetwork("ip -o addr show dev eth0")),
      (text) => text.includes(` ${address} `),
    );
  await has("198.51.100.200/32");
  const before = daemon.output.length;
  tree.write("/etc/keepalived/keepalived.conf", renderVrrpInstance("198.51.100.201/32"));
  daemon.signal("SIGHUP");
  await has("198.51.100.201/32");
  const told = (): number => detectKeepalivedReload(daemon.output.slice(before));
  if (reported)
    await until(
      "keepalived to log the completed reload",
      () => Promise.resolve(told()),
      (status) => status === 0,
    );
  else assert.equal(told(), 1);
}

interface ShellOutput {
  status: number | null;
  output: string;
}

/** Calls functions of haproxy.sh as push.sh does, with their paths redirected into the overlay. */
function callHaproxyScript(tree: OverlayRoot, call: string): ShellOutput {
  const places = {
    HAPROXY_MASTER: tree.hostPath("/run/haproxy-master.sock"),
    HAPROXY_STATS: tree.hostPath("/run/haproxy/admin.sock"),
    INCOMING: tree.hostPath("/incoming"),
    HERE: tree.hostPath("/here"),
  };
  const set = Object.entries(places).map(([name, value]) => `${name}=${value}`);
  return shell([
    sourceCommand("push/server/common.sh"),
    sourceCommand("tiers/balancer/server/haproxy.sh"),
    ...set,
    call,
  ]);
}

/** Returns 0 if keepalived.sh recognizes a completed reload in the given log output, and 1 otherwise. */
function detectKeepalivedReload(logOutput: string): number {
  const { status } = shell(
    [
      "RUN=/run/ha-cluster",
      sourceCommand("tiers/balancer/server/keepalived.sh"),
      "journal_after() { cat; }",
      "is_keepalived_reload_complete any",
    ],
    logOutput,
  );
  return status!;
}

function sourceCommand(path: string): string {
  return `. ${join(SCRIPTS_FOLDER, path)}`;
}

function shell(lines: readonly string[], input = ""): ShellOutput {
  const { status, stdout, stderr } = spawnSync("sh", ["-ec", lines.join("\n")], { encoding: "utf8", input });
  assert.equal(stderr, "");
  return { status, output: stdout.trim() };
}

function renderVrrpInstance(address: string): string {
  return `vrrp_instance A {
    interface eth0
    virtual_router_id 5
    priority 100
    version 3
    advert_int 0.1
    virtual_ipaddress {
        ${address} dev eth0
    }
}
`;
}
