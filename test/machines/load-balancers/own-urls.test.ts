import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Spec } from "../../../core/config/spec.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { FLOATING_IP_RULES_FILE, renderFloatingIpRules } from "../../../core/push/render/nftables.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { allowSampleApp, bootApp, pushApp } from "../harness/apps.ts";
import {
  assertDone,
  balancerSecretsBundle,
  ensureInitialMaster,
  generateCertificate,
  untilMaster,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { IPV4_ONLY, testNetworkSpec } from "../harness/rendered.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

/* An application server calls its own site. */

const [VIP, INTERNAL_VIP, ROUTER, FLOATING_IP] = ["203.0.113.48", "198.51.100.200", "198.51.100.254", "192.0.2.48"];
const [APP_ADDRESS, OFFICE] = ["198.51.100.225", "192.0.2.10"];

const direct = testNetworkSpec({
  ...IPV4_ONLY,
  services: {
    apps: { http: 80, allow: [APP_ADDRESS] },
    office: { http: 81, allow: [OFFICE], trustedProxies: ["192.0.2.200"] },
  },
});
const routed: Spec = {
  ...direct,
  external: { ...direct.external, routed: { floatingIps: {} } },
  internal: { ...direct.internal, gateway: ROUTER },
};
const appNode = createPlan(direct).appServers[0]!;

let site: Site;
let lb1: Machine, lb2: Machine, app: Machine;

function renderBundle(spec: Spec, id: string): string {
  const plan = createPlan(spec);
  const node = [...plan.loadBalancers, ...plan.appServers].find((each) => each.id === id)!;
  return bundleFiles(renderServerFiles(plan, node, readNodeFiles().samples));
}

before(async () => {
  site = Site.open({ cloud: true });
  // The router forwards nothing.
  runSyncOrThrow("ip", "-n", site.addNamespace("router", ["internal"]), "addr", "add", `${ROUTER}/26`, "dev", "eth0");
  const bootBalancer = (name: string) => site.boot(name, ["external", "internal"]);
  [lb1, lb2, app] = await Promise.all([bootBalancer("lb1"), bootBalancer("lb2"), bootApp(site, "app", appNode)]);
  const secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
  const deployBalancer = async (machine: Machine, id: string) => {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", renderBundle(direct, id)));
  };
  await allowSampleApp(app);
  await Promise.all([
    deployBalancer(lb1, "lb-dc1"),
    deployBalancer(lb2, "lb-dc2"),
    pushApp(app, appNode, renderBundle(direct, appNode.id)).then(assertDone),
  ]);
  await ensureInitialMaster(lb1, [lb2], [VIP, INTERNAL_VIP]);
});
after(() => site.close());

/** Asserts that `allow` sees the application server's own address, whichever address the request claims. */
async function assertOrdinaryClient(address: string): Promise<void> {
  const curl = `curl -s -m 5 -o /dev/null -w '%{http_code}' -H 'X-Forwarded-For: ${OFFICE}'`;
  await until(
    `the application to answer at ${address}`,
    () => app.run(`${curl} http://${address}/healthz`),
    ({ stdout }) => stdout === "200",
    { seconds: 60 },
  );
  assert.equal(await app.output(`${curl} http://${address}:81/healthz`), "403");
}

test("an application server reaches the VIP, as a client that is neither trusted nor allowed", () =>
  assertOrdinaryClient(VIP));

test("it does so with `internal.gateway`, and at a floating IP that the router does not translate", async () => {
  await app.output(`printf '${renderFloatingIpRules({ [VIP]: FLOATING_IP })}' >${FLOATING_IP_RULES_FILE}`);
  assertDone(await app.push("app-server", "files", renderBundle(routed, appNode.id)));
  assert.match(await app.output("ip route show default"), new RegExp(`via ${ROUTER} `));
  for (const address of [VIP, FLOATING_IP]) await assertOrdinaryClient(address);
});

test("its open connection survives a handover, and new ones reach the next load balancer", async () => {
  const request = "printf 'GET /healthz HTTP/1.1\\r\\nHost: www\\r\\n'";
  const finish = "until [ -e /run/moved ]; do sleep 0.1; done; printf 'Connection: close\\r\\n\\r\\n'";
  const response = app.output(`bash -c "exec 3<>/dev/tcp/${FLOATING_IP}/80; { ${request}; ${finish}; } >&3; cat <&3"`);
  await until(
    "the connection",
    () => lb1.output(`ss -Htn state established src ${VIP}:80 dst ${APP_ADDRESS}`),
    Boolean,
  );
  await lb1.output("touch /run/ha-cluster/maintenance");
  await untilMaster(lb2, [VIP, INTERNAL_VIP]);
  await app.output("touch /run/moved");
  assert.match(await response, /^HTTP\/1\.1 200 /);
  await assertOrdinaryClient(FLOATING_IP);
});

test("the route and the translation survive a reboot", async () => {
  app.powerOff();
  await app.powerOn();
  await assertOrdinaryClient(FLOATING_IP);
});
