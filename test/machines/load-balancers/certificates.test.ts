import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { RequestLoop, assertPushFails } from "../harness/requestLoop.ts";
import { replaceOrThrow } from "../harness/bundles.ts";
import {
  ExternalClient,
  assertDone,
  bootPair,
  generateCertificate,
  BALANCER_BUNDLES,
  balancerSecretsBundle,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

/* Adds, removes and renames certificates under continuous traffic. */

let site: Site;
let lb1: Machine;
let client: ExternalClient;
let secrets: string;

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  let pem: string;
  ({ lb1, pem } = await bootPair(site));
  secrets = balancerSecretsBundle(pem);
});
after(() => site.close());

new RequestLoop(() => client);

const LIST_CERTIFICATES = "ls /etc/haproxy/certs";

/** Makes lb1 serve an additional certificate for the given SNI name. */
async function addCertificate(name: string): Promise<void> {
  const further = `==> /etc/haproxy/certs/${name}.pem 0600 root:root\n${await generateCertificate(lb1, name)}\n==> end`;
  assertDone(await lb1.push("load-balancer", "secrets", replaceOrThrow(secrets, "==> end", further)));
  assertDone(await lb1.push("load-balancer", "files", filesWithCertificate(name)));
}

const filesWithCertificate = (name: string): string =>
  BALANCER_BUNDLES.lb1.replaceAll("certs/www.pem alpn", `certs/www.pem crt /etc/haproxy/certs/${name}.pem alpn`);

test("a removed certificate stays on disk until the configuration no longer refers to it", async () => {
  await addCertificate("old");
  const result = await lb1.push("load-balancer", "secrets", secrets);
  assertDone(result);
  assert.doesNotMatch(result.stdout, /handover|reloaded/);
  assert.equal(await lb1.output(LIST_CERTIFICATES), "old.pem\nwww.pem");
  assert.equal(await lb1.output("grep -c old.pem /var/lib/ha-cluster/owned/secrets || :"), "0");

  // A failed push rolls back to a configuration that still needs the certificate.
  const mute = replaceOrThrow(
    BALANCER_BUNDLES.lb1,
    "frontend http-in\n",
    "frontend http-in\n    tcp-request connection reject\n",
  );
  await assertPushFails(lb1, "files", mute, /no HTTP answer/, /previous files were restored and applied/);
  assert.equal(await lb1.output(LIST_CERTIFICATES), "old.pem\nwww.pem");

  // The certificate is also restored if a push is killed after deleting it.
  const killer = `while [ -e /etc/haproxy/certs/old.pem ]; do sleep 0.05; done
    kill -KILL $(pgrep -o -f 'bin/[s]h /opt/ha-cluster/push.sh')`;
  const [killed] = await Promise.all([lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1), lb1.output(killer)]);
  assert.notEqual(killed.code, 0);
  assert.match((await lb1.push("load-balancer", "files", filesWithCertificate("old"))).stdout, /nothing to change/);
  assert.equal(await lb1.output(LIST_CERTIFICATES), "old.pem\nwww.pem");

  const done = await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1);
  assertDone(done);
  assert.match(done.stdout, /removed \/etc\/haproxy\/certs\/old\.pem/);
  assert.equal(await lb1.output(LIST_CERTIFICATES), "www.pem");
  for (const [bundle, text] of [
    ["secrets", secrets],
    ["files", BALANCER_BUNDLES.lb1],
  ] as const) {
    assert.match((await lb1.push("load-balancer", bundle, text)).stdout, /nothing to change/);
  }
});

test("a certificate can be renamed, and renamed back", async () => {
  const renamed = (text: string): string => text.replaceAll("certs/www.pem", "certs/renamed.pem");
  for (const [bundles, names] of [
    [[renamed(secrets), renamed(BALANCER_BUNDLES.lb1)], "renamed.pem"],
    [[secrets, BALANCER_BUNDLES.lb1], "www.pem"],
  ] as const) {
    assertDone(await lb1.push("load-balancer", "secrets", bundles[0]));
    assert.equal(await lb1.output(LIST_CERTIFICATES), "renamed.pem\nwww.pem");
    assertDone(await lb1.push("load-balancer", "files", bundles[1]));
    assert.equal(await lb1.output(LIST_CERTIFICATES), names);
  }
});

test("a certificate that is re-added while in use is kept, and an unused one is deleted immediately", async () => {
  await addCertificate("further");
  assertDone(await lb1.push("load-balancer", "secrets", secrets));
  await addCertificate("further");
  assert.match(await lb1.output("cat /var/lib/ha-cluster/owned/secrets"), /further\.pem/);
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  assert.equal(await lb1.output(LIST_CERTIFICATES), "further.pem\nwww.pem");
  assertDone(await lb1.push("load-balancer", "secrets", secrets));
  assert.equal(await lb1.output(LIST_CERTIFICATES), "www.pem");
});
