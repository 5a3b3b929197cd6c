import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { untilCheckFails } from "./harness/balancerTrio.ts";
import { assertDone, generateCertificate, balancerSecretsBundle, untilMaster } from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { EXTERNAL, renderBalancerBundles, RENDERED_VIPS } from "./harness/rendered.ts";
import { runSyncOrThrow } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";

/* Simulates a provider whose IPv6 gateway has only a link-local address. */

let site: Site;
let lb1: Machine;
const [files] = renderBalancerBundles({ external: { ...EXTERNAL, ipv6: { ...EXTERNAL.ipv6, gateway: "fe80::1" } } });

before(async () => {
  site = Site.open();
  lb1 = await site.boot("lb1", ["external", "internal"]);
});
after(() => site.close());

test("a link-local IPv6 gateway is used for the default route and for the network check", async () => {
  assertDone(await lb1.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(lb1, "www"))));
  assertDone(await lb1.push("load-balancer", "files", files));
  await untilMaster(lb1, RENDERED_VIPS);
  assert.match(await lb1.output("ip -6 route show default"), /^default via fe80::1 dev eth0 /);

  await untilCheckFails(lb1, "gateway:external-ipv6");
  // A gateway that has never answered is not reported as lost.
  assert.equal(await lb1.output("ls /run/ha-cluster | grep gateway || :"), "");
  const around = site.addNamespace("around", ["external"]);
  runSyncOrThrow("ip", "-n", around, "address", "add", "fe80::1/64", "dev", "eth0", "nodad");
  runSyncOrThrow("ip", "-n", around, "route", "add", EXTERNAL.ipv6.prefix, "dev", "eth0");
  await until(
    "the checker to reach the IPv6 gateway",
    () => lb1.run("cat /run/ha-cluster/gateway-ipv6"),
    ({ stdout }) => stdout === "1\n",
    { seconds: 60 },
  );
});
