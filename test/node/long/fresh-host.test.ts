import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../operate/poll";
import { Hosts, hostsPlan, INTERNAL_VIP, VIP } from "../harness/hosts";
import { Client } from "../harness/load-balancers";
import { repacked } from "../harness/repository";
import { Site } from "../harness/site";
import { footprint } from "../../support/handmade";

const planned = hostsPlan(false);
/** Two of the three datacenters do. */
const nodes = planned.loadBalancers.slice(0, 2);

let site: Site;
let client: Client;
let hosts: Hosts;
let found: string[];

const PACKAGES = "dpkg-query -W -f='${db:Status-Abbrev} ${Package} ${Version}\\n'";

/** The scripts, which Pulumi brings otherwise; and what adduser and its like keep of before. */
const OTHERS = /^opt\/ha-cluster\/.*\n|^.*etc\/(group|gshadow|passwd|shadow)-( .*)?\n/gm;

const footprints = (): Promise<string[]> =>
  Promise.all(
    hosts.all.map(async (machine) => {
      const text = await machine.output(`${footprint([VIP.ipv4, INTERNAL_VIP])}; ${PACKAGES}`);
      return text.replace(OTHERS, "");
    }),
  );

before(async () => {
  site = Site.open();
  client = Client.on(site);
  hosts = await Hosts.boot(site, [2, 3]);
  await Promise.all(hosts.all.map((machine) => machine.output(repacked("keepalived", "haproxy"))));
  found = await footprints();
});
after(() => site.close());

test("a fresh host becomes a load balancer, and is given back as it was", async (t) => {
  for (const node of nodes) {
    const said = await hosts.push(planned, node);
    assert.match(said, /installed keepalived haproxy/);
    assert.match(said, /taken over: /);
    await hosts.oneHolder(VIP.ipv4, INTERNAL_VIP);
  }
  await until(
    "the VIP to answer",
    () => client.get(`http://${VIP.ipv4}/`),
    (text) => text.startsWith("app"),
  );
  for (const node of nodes) assert.match(await hosts.push(planned, node), /nothing to change[^]*nothing to change/);

  for (const node of nodes) {
    const left = await hosts.get(node).run("/opt/ha-cluster/leave.sh");
    assert.equal(left.code, 0, left.text);
    t.diagnostic(left.text.trim());
  }
  const lacks = (one: string, other: string): string[] => other.split("\n").filter((line) => !one.includes(line));
  for (const [at, now] of (await footprints()).entries())
    assert.ok(
      now === found[at],
      `new: ${lacks(found[at]!, now).join("\n")}\ngone: ${lacks(now, found[at]!).join("\n")}`,
    );
});
