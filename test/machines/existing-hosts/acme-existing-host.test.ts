import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { snapshotHosts } from "../harness/footprint.ts";
import { ExistingHosts, planExistingHosts, VIP } from "../harness/hosts.ts";
import { Pebble, PEBBLE_DIRECTORY } from "../harness/pebble.ts";
import { HOST_RELEASE } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

/** A CDN on the CA's machine, which redirects every HTTP request to HTTPS. */
const CDN_ADDRESS = new URL(PEBBLE_DIRECTORY).hostname;
const CDN_CONFIG = `listen http
  mode http
  bind :80
  redirect prefix https://www.example.com
listen https
  bind :443
  server origin ${VIP.ipv4}:443
`;

test("an existing host behind a CDN gets an ACME certificate, and releasing the host restores its original state", async (t) => {
  const site = Site.open({ image: HOST_RELEASE });
  t.after(() => site.close());
  const acme = { domains: ["www.example.com"], email: "ops@example.com", directory: PEBBLE_DIRECTORY };
  const plan = planExistingHosts(false, {
    services: { web: { http: 80, https: 443, certificate: "www", healthCheck: "/" } },
    certificates: { www: { acme } },
  });
  const node = plan.loadBalancers.find(({ hostname }) => hostname === "lb1")!;
  const [pebble, hosts] = [await Pebble.start(site), await ExistingHosts.boot(site, [1])];
  await pebble.prepareClient(hosts.get(node));
  // The first start of haproxy leaves a mount point in its chroot.
  await hosts.get(node).output("apt-get update && systemctl start haproxy && systemctl stop haproxy");
  await pebble.machine.output(`echo '${CDN_CONFIG}' >/root/cdn.cfg; systemd-run -q haproxy -f /root/cdn.cfg`);
  // Only the CA can resolve the name, as with split DNS.
  await pebble.machine.run(`echo ${CDN_ADDRESS} www.example.com >>/etc/hosts; cat >/root/root.pem`, pebble.root);
  const assertOriginalState = await snapshotHosts(hosts.all);

  await hosts.push(plan, node);
  const request = () => pebble.machine.output("curl -sS -m 10 --cacert /root/root.pem https://www.example.com/");
  await until("a trusted HTTPS response", request, (body) => body === "app1", { seconds: 150, intervalMs: 2000 });

  // The test challenge, which decides how soon a failed order is retried, follows the redirect too.
  await hosts.get(node).output(`eval "$(sed -n '/^do_domains_reach_cluster/,/^}/p' /opt/ha-cluster/acme.sh)"
    curl() { command curl --connect-to ::${CDN_ADDRESS}: "$@"; }
    THUMBPRINT_MAP=/etc/haproxy/acme-thumbprint.map do_domains_reach_cluster www.example.com`);

  await hosts.get(node).output("/opt/ha-cluster/leave.sh");
  assert.equal(await hosts.get(node).output("systemctl list-units -q 'ha-cluster-acme*'"), "");
  await assertOriginalState();
});
