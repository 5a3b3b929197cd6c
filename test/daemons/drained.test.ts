import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { until } from "../../clients/process/poll.ts";
import { readNodeFiles } from "../../core/push/readNodeFiles.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";
import { OverlayRoot } from "./harness/overlayRoot.ts";

const STATE_SCRIPT = readNodeFiles().scripts["haproxy-state.sh"]!;

/** With a check interval of an hour, each server fails at most one of the three checks that would mark it as down. */
const HAPROXY = `global
    stats socket /run/haproxy/admin.sock mode 600 level admin
    server-state-file /var/lib/ha-cluster/haproxy-servers
defaults
    mode tcp
    load-server-state-from-file global
    timeout client 1s
    timeout server 1s
    timeout connect 1s
    default-server inter 1h
frontend web-in
    bind unix@/run/web.sock
    default_backend web
backend web
    server app1 198.51.100.31:8080 check agent-check agent-port 920
    server app2 198.51.100.32:8080 check agent-check agent-port 920
backend database
    server db1 198.51.100.21:3306 check port 9200 on-marked-down shutdown-sessions
    server db2 198.51.100.22:3306 check port 9200 on-marked-down shutdown-sessions backup
`;

describe("HAProxy starts with exactly those servers drained that an operator has drained", () => {
  let roots: Record<TestableRelease, string>;
  before(async () => {
    roots = await prepareReleaseRoots();
  });

  for (const release of TESTABLE_RELEASES)
    test(release, async () => {
      const tree = new OverlayRoot(roots[release]);
      after(() => tree.remove());
      mkdirSync(tree.hostPath("/run/haproxy"), { recursive: true });
      tree.write("/etc/haproxy/haproxy.cfg", HAPROXY);
      tree.write("/here/ask.sh", readFileSync(join(ROOT, "core/push/server/ask.pl"), "utf8"), 0o755);
      tree.write("/var/lib/ha-cluster/drained", ["app2", "db1", "gone"].map((name) => `${name} now ann -\n`).join(""));
      const places = {
        STATE: tree.hostPath("/var/lib/ha-cluster"),
        HAPROXY_CONFIG: tree.hostPath("/etc/haproxy/haproxy.cfg"),
        HAPROXY_STATS: tree.hostPath("/run/haproxy/admin.sock"),
        HERE: tree.hostPath("/here"),
      };
      const set = Object.entries(places).map(([name, value]) => `${name}=${value}`);
      const sh = (call: string): string =>
        spawnSync("sh", ["-ec", [...set, STATE_SCRIPT, call].join("\n")], { encoding: "utf8" }).stdout;
      sh("haproxy_reset_server_state");
      const daemon = tree.start("haproxy -db -f /etc/haproxy/haproxy.cfg");
      try {
        const statistics = await until(
          "haproxy to answer",
          () => Promise.resolve(sh("haproxy_statistics | haproxy_statuses")),
          (text) => text !== "",
          { seconds: 10 },
        );
        assert.deepEqual(statistics.match(/^.*(?= DRAIN$)/gm), ["web app2", "database db1"]);
        assert.doesNotMatch(daemon.output, /server.state/);
      } catch (error) {
        throw new Error(`haproxy output:\n${daemon.output}`, { cause: error });
      } finally {
        await daemon.stop();
      }
    });
});
