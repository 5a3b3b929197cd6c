import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { App } from "./harness/app";
import { edit } from "./harness/bundles";
import { droppedAt } from "./harness/cloud-ports";
import { connected, keptAlive, type Talk, talk } from "./harness/handovers";
import {
  Client,
  assertDone,
  beginAt,
  certificate,
  secretsWith,
  untilDrained,
  untilMaster,
  vips,
} from "./harness/load-balancers";
import type { Machine } from "./harness/machine";
import { RENDERED_APP, RENDERED_VIPS, rendered } from "./harness/rendered";
import { Site } from "./harness/site";

const HOSTS = ["203.0.113.48", "[2001:db8:40:67bb::1]"];
const INTERNAL = "198.51.100.200";

let site: Site;
let lb1: Machine, lb2: Machine, lb3: Machine;
let client: Client;
let app: App;

before(async () => {
  site = Site.open({ cloud: true });
  client = Client.on(site);
  app = await App.on(site, RENDERED_APP);
  const boot = (name: string) => site.boot(name, ["external", "internal"]);
  [lb1, lb2, lb3] = await Promise.all([boot("lb1"), boot("lb2"), boot("lb3")]);
  const secrets = secretsWith(await certificate(lb1, "www"));
  const files = rendered().map(alsoInside);
  for (const [index, machine] of [lb1, lb2, lb3].entries()) {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", files[index]!));
  }
  await beginAt(lb1, [lb2, lb3], RENDERED_VIPS);
});
after(() => {
  app.stop();
  site.close();
});

/** Also serves HTTP on the internal VIP, as a stand-in for a database. */
function alsoInside(text: string): string {
  return [
    ["/etc/ha-cluster/listeners 0644 root:root\n", `$&${INTERNAL} 80\n`],
    ['        iifname "lo" accept\n', '$&        iifname "eth1" tcp dport 80 accept\n'],
    ["    bind 203.0.113.48:80 transparent\n", `$&    bind ${INTERNAL}:80 transparent\n`],
    ["ip saddr . tcp sport { ", `$&${INTERNAL} . 80, `],
    ["ip daddr . tcp dport { ", `$&${INTERNAL} . 80, `],
    ["ip daddr { ", `$&${INTERNAL}, `],
  ].reduce((edited, [old, now]) => edit(edited, old!, now!.replace("$&", old!)), text);
}

const talks = () => [
  ...HOSTS.map((host) => talk(host, (...command) => client.inside(...command))),
  talk(INTERNAL, (...command) => ["ip", ["netns", "exec", `${site.name}-app`, ...command]]),
];

const mark = (machine: Machine) => machine.output("touch /run/ha-cluster/maintenance");
const unmark = (machine: Machine) => machine.output("rm /run/ha-cluster/maintenance");
const goOn = (held: Talk[]) => Promise.all(held.map(({ goesOn }) => goesOn()));

test("connections survive handovers although port security drops packets of unknown connections", async () => {
  const held = talks();
  const { port, kept } = keptAlive(client);
  await connected(lb1, port);
  const downloads = HOSTS.map((host) => client.get(`http://${host}/download`, 60));
  await goOn(held);
  await mark(lb1);
  await untilMaster(lb2, RENDERED_VIPS);
  for (const body of await Promise.all(downloads)) assert.equal(body.length, 80_000);
  assert.equal(await kept, "answered over 2");

  await unmark(lb1);
  await goOn(held);
  await mark(lb2);
  // The VIPs must not return to lb1, which is still draining.
  await untilMaster(lb3, RENDERED_VIPS);
  await goOn(held);
  for (const { end } of held) end();
  const silences = await Promise.all(held.map(({ outcome }) => outcome));
  assert.ok(
    silences.every((silence) => Number(silence) < 2000),
    silences.join(", "),
  );
  assert.deepEqual(await vips(lb1, RENDERED_VIPS), []);
  await unmark(lb2);
  for (const machine of [lb1, lb2]) await untilDrained(machine);
});

test("relayed connections are reset instead of hanging when the VIPs return to their load balancer", async () => {
  const held = talks();
  await goOn(held);
  await mark(lb3);
  await untilMaster(lb1, RENDERED_VIPS);
  await goOn(held);
  await unmark(lb3);
  await mark(lb2);
  await mark(lb1);
  await untilMaster(lb3, RENDERED_VIPS);
  const back = Date.now();
  // End any connection that hangs, so that it reports how long it was stalled.
  setTimeout(() => held.forEach(({ end }) => end()), 20_000).unref();
  const outcomes = await Promise.all(held.map(({ outcome }) => outcome));
  assert.deepEqual(outcomes, ["ECONNRESET", "ECONNRESET", "ECONNRESET"]);
  assert.ok(Date.now() - back < 10_000);
  assert.notEqual(droppedAt(site, "lb3-0"), 0);
});
