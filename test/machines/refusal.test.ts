import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { replaceOrThrow } from "./harness/bundles.ts";
import {
  assertDone,
  assertRefused,
  generateCertificate,
  BALANCER_BUNDLES,
  snapshotBalancer,
  balancerSecretsBundle,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

let site: Site;
let lb2: Machine;

before(async () => {
  site = Site.open();
  lb2 = await site.boot("lb2", ["external", "internal"]);
  assertDone(await lb2.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(lb2, "www"))));
  assertDone(await lb2.push("load-balancer", "files", BALANCER_BUNDLES.lb2));
});
after(() => site.close());

/** Asserts that pushing `text` to lb2 is refused with a matching message, and changes nothing. */
async function assertRefusedWithoutChanges(bundle: "files" | "secrets", text: string, words: RegExp): Promise<void> {
  const before = await snapshotBalancer(lb2);
  assertRefused(await lb2.push("load-balancer", bundle, text), words);
  assert.equal(await snapshotBalancer(lb2), before);
  // The folder holds the rejected files, which may contain secrets.
  assert.equal(await lb2.output("stat -c %a:%U /var/lib/ha-cluster"), "700:root");
  assert.equal(
    await lb2.output("stat -c %a /var/lib/ha-cluster; ls /var/lib/ha-cluster/journal 2>&1 | grep -c 'No such'"),
    "700\n1",
  );
}

test("an invalid haproxy.cfg is refused with HAProxy's error and the file's real path", async () => {
  const bad = replaceOrThrow(
    BALANCER_BUNDLES.lb2,
    "bind 203.0.113.48:80 transparent",
    "bind 203.0.113.48:80 transparant",
  );
  await assertRefusedWithoutChanges("files", bad, /\[\/etc\/haproxy\/haproxy\.cfg:16\].*transparant/s);
  assert.match(await lb2.output("cat /var/lib/ha-cluster/refused/files/files/etc/haproxy/haproxy.cfg"), /transparant/);
});

test("a haproxy.cfg that only causes a warning is refused", async () => {
  await assertRefusedWithoutChanges(
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb2, "    timeout client 10s\n", ""),
    /missing timeouts for frontend/,
  );
});

test("an invalid keepalived.conf is refused with keepalived's error", async () => {
  await assertRefusedWithoutChanges(
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb2, "priority 114", "priorty 114"),
    /keepalived\.conf.*Unknown keyword 'priorty'/,
  );
});

test("an include that is missing is refused, though keepalived -t exits with 0", async () => {
  const bad = BALANCER_BUNDLES.lb2.replaceAll("password.conf", "pasword.conf");
  await assertRefusedWithoutChanges("files", bad, /files missing '\/etc\/keepalived\/pasword\.conf'/);
});

test("bad nftables rules, interfaces and units are refused", async () => {
  await assertRefusedWithoutChanges(
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb2, "policy drop", "policy dorp"),
    /nft rejected.*dorp/s,
  );
  await assertRefusedWithoutChanges(
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb2, "iface eth1 inet static", "iface eth1 inet statick"),
    /ifquery rejected.*interfaces/s,
  );
  await assertRefusedWithoutChanges(
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb2, "/opt/ha-cluster/drop-vips.sh", "/opt/ha-cluster/no-such.sh"),
    /no-such\.sh/,
  );
});

test("a certificate that does not match its key is refused", async () => {
  const [one, other] = await Promise.all([generateCertificate(lb2, "one"), generateCertificate(lb2, "other")]);
  const end = "-----END CERTIFICATE-----\n";
  const mixed = one.slice(0, one.indexOf(end) + end.length) + other.slice(other.indexOf(end) + end.length);
  await assertRefusedWithoutChanges("secrets", balancerSecretsBundle(mixed), /haproxy rejected.*www\.pem/s);
});

test("a secret in a daemon's error message is redacted", async () => {
  // assertRefused checks that the output does not contain the password.
  const bad = replaceOrThrow(
    balancerSecretsBundle(await generateCertificate(lb2, "www")),
    "auth_pass s3cr3tPW",
    "s3cr3tPW auth_pass",
  );
  await assertRefusedWithoutChanges("secrets", bad, /Unknown keyword '\*\*\*'/);
  assert.doesNotMatch(await lb2.output("cat /var/lib/ha-cluster/refused/secrets/reason"), /s3cr3tPW/);
});

test("a truncated bundle is refused", async () => {
  const { length } = BALANCER_BUNDLES.lb2;
  for (const end of [0, 1, Math.floor(length / 2), length - "==> end\n".length, length - 3]) {
    await assertRefusedWithoutChanges(
      "files",
      BALANCER_BUNDLES.lb2.slice(0, end),
      /upload was truncated|expected|first line must be|==> end/,
    );
  }
});

test("bad paths, modes and owners are refused", async () => {
  const one = (header: string) => `==> ${header}\ntext\n==> end\n`;
  for (const [header, words] of [
    ["etc/haproxy/haproxy.cfg 0644 root:root", /bad path/],
    ["/etc/../root/x 0644 root:root", /bad path/],
    ["/etc/haproxy/./x 0644 root:root", /bad path/],
    ["/usr/bin/x 0644 root:root", /bad path/],
    ["/etc/x 644 root:root", /bad mode/],
    ["/etc/x 0644 root", /bad owner/],
    ["/etc/x 0644 nobody-here:root", /owner nobody-here:root does not exist/],
    ["/etc/x", /PATH MODE OWNER/],
    ["/etc/keepalived/password.conf 0600 root:root", /already belongs to the secrets bundle/],
  ] as const) {
    await assertRefusedWithoutChanges("files", one(header), words);
  }
  assert.match((await lb2.push("web-server", "files", BALANCER_BUNDLES.lb2)).stderr, /usage/);
});
