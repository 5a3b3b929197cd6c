import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerSecrets } from "../../../core/push/render/secrets.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import type { RawStack } from "../../support/specs.ts";
import { assertDone } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { RENDERED_VIPS, renderBalancerBundles, testNetworkSpec } from "../harness/rendered.ts";
import { Site } from "../harness/site.ts";

/* Pushes a service's HAProxy options to a load balancer. test/daemons/backend-options.test.ts tests each option. */

let site: Site, balancer: Machine;

const RESPOND = { extraLines: { backend: ["http-request return status 200"] } };
const stackWith = (keys: RawStack) => ({ certificates: {}, services: { web: { http: 80, ...RESPOND, ...keys } } });
const pushService = (keys: RawStack) =>
  balancer.push("load-balancer", "files", renderBalancerBundles(stackWith(keys))[0]);

async function pushPassword(password?: string): Promise<void> {
  const planned = createPlan(testNetworkSpec(stackWith({})));
  const httpUsers = password === undefined ? undefined : { "services.web.basicAuth": { ann: password } };
  const secrets = { root: "root", certificateKeys: {}, httpUsers };
  const files = renderServerSecrets(planned, planned.loadBalancers[0]!, secrets, new DerivedSecrets(secrets.root));
  assertDone(await balancer.push("load-balancer", "secrets", bundleFiles(files)));
}

const waitForResponse = (password: string, expected: RegExp) =>
  until(
    `a response that matches ${expected.source}`,
    () => balancer.output(`curl -si -m 3 -u ann:${password} http://${RENDERED_VIPS[0]!}/ || :`),
    (response) => expected.test(response),
  );

before(async () => {
  site = Site.open();
  balancer = await site.boot("lb1", ["external", "internal"]);
  await pushPassword("first");
  assertDone(await pushService({ basicAuth: { ann: "first" } }));
});
after(() => site.close());

test("a new password replaces the old one", async () => {
  await waitForResponse("first", /^HTTP\S+ 200/);
  await pushPassword("second");
  await waitForResponse("second", /^HTTP\S+ 200/);
  await waitForResponse("first", /^HTTP\S+ 401/);
});

test("an invalid raw line is refused", async () => {
  const { code, text } = await pushService({ extraLines: { backend: ["no-such-keyword"] } });
  assert.equal(code, 1);
  assert.match(text, /unknown keyword 'no-such-keyword'/);
});

test("one run can remove the users, change a weight and begin maintenance", async () => {
  await pushPassword();
  assertDone(await pushService({ maintenance: true, errorPages: { 503: "Back soon" }, weights: { dc1: 3 } }));
  await waitForResponse("second", /^HTTP\S+ 503 [^]*Back soon$/);
  assert.doesNotMatch(await balancer.output("ls /etc/haproxy"), /sha256/);
  const weight = await balancer.output(
    "/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'get weight web/dev-app-dc1-1'",
  );
  assert.equal(parseInt(weight), 3);
});
