import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { ExistingHosts, planExistingHosts, INTERNAL_VIP, VIP } from "../harness/hosts.ts";
import { snapshotHosts } from "../harness/footprint.ts";
import { bareImage } from "../harness/image.ts";
import { ExternalClient } from "../harness/load-balancers.ts";
import { Site } from "../harness/site.ts";

const planned = planExistingHosts(false);
/** Two of the three load balancers are enough for this test. */
const nodes = planned.loadBalancers.slice(0, 2);

let site: Site;
let client: ExternalClient;
let hosts: ExistingHosts;
let assertOriginalState: () => Promise<void>;

before(async () => {
  site = Site.open();
  site.image = await bareImage();
  client = ExternalClient.create(site);
  hosts = await ExistingHosts.boot(site, [2, 3]);
  assertOriginalState = await snapshotHosts(hosts.all);
});
after(() => site.close());

test("a bare host is adopted as a load balancer, and releasing it restores its original state", async (t) => {
  for (const node of nodes) {
    const said = await hosts.push(planned, node);
    assert.match(said, /installed keepalived haproxy/);
    assert.match(said, /taken over: /);
    await hosts.waitForSingleHolder(VIP.ipv4, INTERNAL_VIP);
  }
  await until(
    "the VIP to answer",
    () => client.get(`http://${VIP.ipv4}/`),
    (text) => text.startsWith("app"),
  );

  for (const node of nodes) {
    const left = await hosts.get(node).run("/opt/ha-cluster/leave.sh");
    assert.equal(left.code, 0, left.text);
    t.diagnostic(left.text.trim());
  }
  await assertOriginalState();
});
