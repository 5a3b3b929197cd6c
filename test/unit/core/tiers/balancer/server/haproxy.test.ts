import assert from "node:assert/strict";
import { spawnSync, execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { renderHaproxy } from "../../../../../../core/tiers/balancer/render/haproxy.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const CLIENT = "203.0.113.9:50000";
const [REMOVED_SERVER, REMAINING_SERVER] = ["198.51.100.31:8080", "198.51.100.32:8080"];

/** Runs the function under test with HAProxy's files and the stub commands in the working directory. */
const SCRIPT = `. ${join(ROOT, "core/push/server/common.sh")}
. ${join(ROOT, "core/tiers/balancer/server/haproxy.sh")}
HERE=$PWD INCOMING=$PWD HAPROXY_CONFIG=config HTTP_KEEP_ALIVE_SECONDS=0 DRAIN_SECONDS=1
haproxy_drain_removed_servers`;

/**
 * Simulates a push that removes a backend server. Returns the output and how often the connections were polled.
 *
 * @param moments the peers that the old HAProxy workers are connected to at each poll; the last entry repeats
 */
function simulateServerRemoval(
  moments: string[][],
  { former = [REMOVED_SERVER, REMAINING_SERVER], wayBack = "" } = {},
): { said: string; looks: number } {
  const write = (name: string, text: string): void => writeFileSync(join(folder.path, name), text, { mode: 0o755 });
  const config = (servers: string[]): string => servers.map((each) => `    server app ${each} check\n`).join("");
  const line = (peer: string, pid: number): string =>
    `0 0 198.51.100.1:40000 ${peer} users:(("haproxy",pid=${pid},fd=9))\n`;
  mkdirSync(join(folder.path, "bin"), { recursive: true });
  write("old-config", config(former));
  write("config", config([REMAINING_SERVER]));
  write("old-trees", "old-\n");
  write("ask.sh", "#!/bin/sh\necho Pid: 7\n");
  write("looks", "");
  for (const [index, peers] of moments.entries())
    write(
      `moment${index}`,
      `Recv-Q Send-Q\n${line(REMAINING_SERVER, 7)}${peers.map((peer) => line(peer, 6)).join("")}`,
    );
  write(
    "bin/ss",
    `#!/bin/sh
now=$(wc -l <looks)
echo >>looks
[ "$now" -lt ${moments.length} ] || now=${moments.length - 1}
cat moment$now
`,
  );
  const { stdout, stderr, status } = spawnSync("sh", ["-ec", `ROLLING_BACK=${wayBack}\n${SCRIPT}\nwc -l <looks`], {
    cwd: folder.path,
    encoding: "utf8",
    env: { ...process.env, PATH: `${join(folder.path, "bin")}:${process.env["PATH"]!}` },
  });
  assert.equal(status, 0, stderr);
  const lines = stdout.trimEnd().split("\n");
  return { looks: Number(lines.pop()), said: lines.join("\n") };
}

test("a push waits until all connections to a removed backend server have closed", () => {
  assert.deepEqual(
    simulateServerRemoval([[CLIENT, REMOVED_SERVER], [CLIENT, REMOVED_SERVER], [CLIENT, REMOVED_SERVER], [CLIENT]]),
    { said: "", looks: 4 },
  );
  assert.deepEqual(
    simulateServerRemoval([[]]),
    { said: "", looks: 1 },
    "no client remains that could cause a new connection",
  );
  assert.deepEqual(
    simulateServerRemoval([[CLIENT, REMAINING_SERVER]]),
    { said: "", looks: 2 },
    "connections to other servers must not delay the push",
  );
});

test("connections that outlast the drain timeout are reported with their server", () => {
  const { said } = simulateServerRemoval([[CLIENT, REMOVED_SERVER, CLIENT, REMOVED_SERVER]]);
  assert.equal(
    said,
    "haproxy: open connections that will break when the removed servers (198.51.100.31) are deleted: 2",
  );
});

test("a push does not wait if no server was removed, or during a rollback", () => {
  const open = [[CLIENT, REMOVED_SERVER]];
  assert.equal(simulateServerRemoval(open, { former: [REMAINING_SERVER] }).looks, 0);
  assert.equal(
    simulateServerRemoval(open, { former: ["198.51.100.32:9000"] }).looks,
    0,
    "a port change does not remove a server",
  );
  assert.equal(simulateServerRemoval(open, { wayBack: "yes" }).looks, 0);
});

function fallSeconds(healthCheck: object): number {
  const { haproxy } = createPlan(specOf(dualStack({ services: { web: { http: 80, healthCheck } } }))).loadBalancers[0]!;
  const script = `. ${join(ROOT, "core/tiers/balancer/server/haproxy.sh")}; haproxy_seconds_to_mark_down`;
  return Number(execFileSync("sh", ["-c", script], { input: renderHaproxy(haproxy), encoding: "utf8" }));
}

test("a push waits long enough for a new health check to mark servers as down", () => {
  assert.equal(fallSeconds({}), 2 * (1 + 4) + 1);
  assert.equal(fallSeconds({ interval: 5, timeout: 10, fall: 3 }), 3 * (5 + 10) + 1);
});

test("a push waits for the health checks only if they could take a running backend down", () => {
  const render = (services: object, perDatacenter = 2): string => {
    const keys = { services: { web: { http: 80 }, ...services }, appServers: { app: { perDatacenter } } };
    return renderHaproxy(createPlan(specOf(dualStack(keys))).loadBalancers[0]!.haproxy);
  };
  const waits = (config: string): boolean => {
    writeFileSync(join(folder.path, "old-config"), render({}));
    writeFileSync(join(folder.path, "config"), config);
    writeFileSync(join(folder.path, "old-trees"), "old-\n");
    const script = SCRIPT.replace("haproxy_drain_removed_servers", "have_health_checks_changed");
    return spawnSync("sh", ["-c", script], { cwd: folder.path }).status === 0;
  };
  assert.deepEqual([render({}, 3), render({ shop: { http: 81 } })].map(waits), [false, false]);
  assert.deepEqual([render({}, 1), render({ web: { http: 80, healthCheck: { path: "/up" } } })].map(waits), [
    true,
    true,
  ]);
});
