import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Plan, PlannedLoadBalancer } from "../../../core/plan/plan.ts";
import { until } from "../../../clients/process/poll.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { renderBalancerAdoptionSettings } from "../../../core/hosts/render/existing.ts";
import {
  hostSnapshotScript,
  renderHandwrittenHaproxy,
  renderHandwrittenKeepalived,
} from "../../support/handwrittenConfigs.ts";
import { assertOnlyVipMoveResets, MASTER_TRANSITIONS_COMMAND, parseVipMoveTimes } from "../../support/vipMoves.ts";
import { ExistingHosts, planExistingHosts, INTERNAL_VIP, HOST_NUMBERS, PASSWORD, VIP } from "../harness/hosts.ts";
import { ExternalClient } from "../harness/load-balancers.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { HOST_RELEASE } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

const ORIGINAL_SETTINGS = {
  vip: VIP.ipv4,
  internalVip: INTERNAL_VIP,
  password: PASSWORD,
  backends: ["198.51.100.193:8080", "198.51.100.194:8080"],
};

let site: Site;
let hosts: ExistingHosts;
let client: ExternalClient;
let originalFootprints: string[];

const footprints = (): Promise<string[]> =>
  Promise.all(hosts.all.map((machine) => machine.output(hostSnapshotScript([VIP.ipv4, INTERNAL_VIP]))));

async function waitUntilServed(url: string): Promise<void> {
  await until(
    `${url} to answer`,
    () => client.get(url),
    (text) => text.startsWith("app"),
    { seconds: 20 },
  );
}

/** Treats the last host as having keepalived before 2.2, which does not log completed reloads. */
function renderAdoptionFacts(planned: Plan, node: PlannedLoadBalancer): string {
  const facts = renderBalancerAdoptionSettings(planned, node);
  return node === planned.loadBalancers.at(-1) ? facts.replace("KEEPALIVED_RELOAD=yes", "KEEPALIVED_RELOAD=no") : facts;
}

/** Pushes to each host in the plan's order, and returns the combined output. */
async function pushToAllHosts(planned: Plan): Promise<string> {
  let text = "";
  for (const node of planned.loadBalancers) {
    text += await hosts.push(planned, node, renderAdoptionFacts(planned, node));
    await hosts.waitForSingleHolder(VIP.ipv4, INTERNAL_VIP);
  }
  assert.doesNotMatch(text, new RegExp(PASSWORD));
  return text;
}

before(async () => {
  site = Site.open({ image: HOST_RELEASE });
  client = ExternalClient.create(site);
  // The VIPs are in a different /64 than the client.
  runSyncOrThrow("ip", "-n", `${site.name}-client`, "-6", "route", "add", "2001:db8:40::/48", "dev", "eth0");
  hosts = await ExistingHosts.boot(site);
  await Promise.all(
    hosts.all.map(async (machine) => {
      await machine.run(
        "cat >/etc/keepalived/keepalived.conf && chmod 0640 /etc/keepalived/keepalived.conf",
        renderHandwrittenKeepalived(ORIGINAL_SETTINGS),
      );
      await machine.run(
        "cat >/etc/haproxy/haproxy.cfg && chown haproxy /etc/haproxy/haproxy.cfg",
        renderHandwrittenHaproxy(ORIGINAL_SETTINGS),
      );
      // The host's own sysctl, set in no file. A push would reset it on a load balancer that ha-cluster created.
      await machine.output("sysctl -q -w net.ipv4.ip_nonlocal_bind=1; systemctl -q enable --now haproxy keepalived");
    }),
  );
  await hosts.waitForSingleHolder(VIP.ipv4, INTERNAL_VIP);
  await waitUntilServed(`http://${VIP.ipv4}/`);
  originalFootprints = await footprints();
});
after(() => site.close());

test("adoption is refused if the host does not match the stack file", async () => {
  const [node] = planExistingHosts(true).loadBalancers;
  const machine = hosts.get(node!);
  const facts = renderBalancerAdoptionSettings(planExistingHosts(true), node!);
  const other = await machine.run("/opt/ha-cluster/adopt.sh", facts.replace(/debian-\d+/, "ubuntu-16.04"));
  assert.notEqual(other.code, 0);
  assert.match(other.stderr, /Set `release: debian-1[23]`/);
  const shorter = await machine.run(
    "/opt/ha-cluster/adopt.sh",
    facts.replace("TIMEOUT_server=60", "TIMEOUT_server=30"),
  );
  assert.notEqual(shorter.code, 0);
  assert.match(
    shorter.stderr,
    /waits up to 60 s \(timeout server\), but the new configuration would wait only 30 s\.\nSet `timeouts: { server: 60 }`/,
  );
  await machine.output("sed -i.kept '/^source/d' /etc/network/interfaces");
  const unread = await machine.run("/opt/ha-cluster/adopt.sh", facts);
  await machine.output("mv /etc/network/interfaces.kept /etc/network/interfaces");
  assert.notEqual(unread.code, 0);
  assert.match(unread.stderr, /Add the line `source \/etc\/network\/interfaces\.d\/\*`/);
});

test("existing hosts are adopted, given IPv6 and released under continuous traffic", async (t) => {
  const traffic = Traffic.start([{ url: `http://${VIP.ipv4}/`, contains: "app" }], {
    perSecond: 20,
    timeout: 2000,
    via: (...command) => client.wrapCommand(...command),
  });
  /** The times of VIP moves. They are collected after each step, because the hosts' journals are small. */
  const moves = new Set<number>();
  const noteMoves = async (): Promise<void> => {
    for (const moment of parseVipMoveTimes(
      await Promise.all(hosts.all.map((host) => host.output(MASTER_TRANSITIONS_COMMAND))),
    ))
      moves.add(moment);
  };
  try {
    await t.test("the first push takes over every host", async () => {
      const said = await pushToAllHosts(planExistingHosts(false));
      assert.match(said, /^-\s+state EQUAL$/m);
      assert.match(said, /^-\s+auth_pass \*\*\*$/m);
      assert.match(said, /^\+\s+state BACKUP$/m);
      assert.equal(said.match(/taken over: VG_1:/g)!.length, HOST_NUMBERS.length);
      for (const host of hosts.all) assert.equal(await host.output("nft list tables"), "");
    });
    await noteMoves();
    await t.test("a push adds the IPv6 VIP", async () => {
      const said = await pushToAllHosts(planExistingHosts(true));
      assert.deepEqual(said.match(/^keepalived: (reloaded|started)$/gm), [
        "keepalived: reloaded",
        "keepalived: reloaded",
        "keepalived: started",
      ]);
      await hosts.waitForSingleHolder(VIP.ipv4, VIP.ipv6, INTERNAL_VIP);
      await waitUntilServed(`http://[${VIP.ipv6}]/`);
    });
    await noteMoves();
    await t.test("releasing the hosts restores their original state", async () => {
      for (const node of planExistingHosts(true).loadBalancers.toReversed()) {
        const left = await hosts.get(node).run("/opt/ha-cluster/leave.sh");
        assert.equal(left.code, 0, left.text);
        t.diagnostic(left.text.trim());
        await hosts.waitForSingleHolder(VIP.ipv4, INTERNAL_VIP);
      }
      assert.deepEqual(
        await footprints(),
        originalFootprints.map((text) => text.replace(/^opt\/ha-cluster\/.*\n/gm, "")),
      );
    });
    await noteMoves();
    const attempts = await traffic.stop();
    const cut = assertOnlyVipMoveResets(attempts, moves);
    t.diagnostic(`${attempts.length} requests; reset while the VIP moved: ${cut}`);
  } finally {
    await traffic.stop();
  }
});
