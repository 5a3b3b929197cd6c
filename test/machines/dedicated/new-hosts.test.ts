import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { fakeFingerprint } from "../../support/dedicatedHosts.ts";
import { DedicatedSite } from "../harness/dedicatedSite.ts";

/* The steps before the first push, with three of the nine hosts. */

const INSTALLED = ["lb-dc1", "db-dc1", "app-dc1-1"];
let site: DedicatedSite;

const readStackFile = (): string => readFileSync(site.stackFile, "utf8");
const readFingerprint = (id: string): Promise<string> =>
  site.host(id).output("ssh-keygen -l -f /etc/ssh/ssh_host_ed25519_key.pub | cut -d ' ' -f 2");

before(async () => {
  site = new DedicatedSite();
  await site.init();
  await site.install(...INSTALLED);
});
after(() => site.close());

test("cloud-init accepts the generated files", async () => {
  const seed = "/var/lib/cloud/seed/nocloud";
  await site
    .host("lb-dc1")
    .output(`cloud-init schema -c ${seed}/user-data && cloud-init schema -t network-config -c ${seed}/network-config`);
  assert.equal(await site.host("db-dc1").output("uname -n"), "acme-db-dc1");
});

test("`hosts trust` records the hosts' own fingerprints, but only after confirmation", async () => {
  const declined = await site.tryCli("hosts", "trust");
  assert.match(declined.text, /Cancelled/);
  assert.doesNotMatch(readStackFile(), /SHA256/);

  const { code, text } = await site.tryCli("hosts", "trust", "--yes");
  assert.equal(code, 1, text);
  assert.match(text, /Cannot log in to acme-lb-dc2/);
  for (const id of INSTALLED)
    assert.ok(readStackFile().includes(`${id}: ${await readFingerprint(id)}`), readStackFile());
  assert.match(readStackFile(), /# A VLAN that only this cluster uses/);
});

test("a database and a wrong fingerprint are refused at once, with nothing changed", async () => {
  await site.host("db-dc1").output("mkdir -p /var/lib/mysql/shop && echo rows >/var/lib/mysql/shop/orders.ibd");
  const absent = ["dc2", "dc3"].flatMap((name) => [`lb-${name}`, `db-${name}`, `app-${name}-1`]);
  site.configure(
    Object.fromEntries([...absent, "app-dc1-1"].map((id) => [`machines.hostKeys.${id}`, fakeFingerprint(id)])),
  );
  const snapshot = (): Promise<string[]> =>
    Promise.all(
      INSTALLED.map((id) => site.host(id).output("find /etc /opt /srv /home -type f | sort | xargs cat | sha256sum")),
    );
  const original = await snapshot();

  const { code, text } = await site.tryUp();
  assert.notEqual(code, 0);
  assert.match(text, /8 problems, nothing was changed/);
  assert.match(text, /acme-db-dc1 holds data in `\/var\/lib\/mysql`/);
  assert.match(text, /acme-app-dc1-1 cannot be checked .* host key mismatch/);
  assert.doesNotMatch(text, /openstack/i);
  assert.deepEqual(await snapshot(), original);
});
