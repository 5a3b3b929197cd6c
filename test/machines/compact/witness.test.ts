import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { RecordingReceivers } from "../../support/alertReceivers.ts";
import { buildImageArchive } from "../../support/container-images/buildImages.ts";
import { setUpBackups } from "../dedicated/setUpBackups.ts";
import { type DedicatedSite, GATEWAY, VIP } from "../harness/dedicatedSite.ts";
import { findImage } from "../harness/image.ts";
import { openCompactSite } from "../harness/openCompactSite.ts";

/* A compact cluster of two datacenters and a witness, with backups, alerts, an image and a deploy key. */

let site: DedicatedSite;
let receivers: RecordingReceivers;

const inFolder = (name: string): string => join(site.site.directory, name);
const buildImage = (page: string): Promise<string> =>
  buildImageArchive(
    `FROM scratch
COPY busybox /busybox
RUN ["/busybox", "sh", "-c", "/busybox mkdir /www && echo ${page} >/www/index.html"]
EXPOSE 3000
CMD ["/busybox", "httpd", "-f", "-p", "3000", "-h", "/www"]`,
    join(findImage("debian-13"), "bin/busybox"),
  );
const readShop = (): Promise<string> =>
  execOrThrow(...site.fromOutside("curl", "-fsS", "--noproxy", "*", "-H", "Host: shop.example.com", VIP.ipv4));
const waitForResponse = (path: string, method: string, expected: number): Promise<number> =>
  until(
    `${method} ${path} to return ${expected}`,
    () => site.request(path, method),
    (status) => status === expected,
    { seconds: 120 },
  );

before(async () => {
  site = await openCompactSite();
  receivers = new RecordingReceivers(GATEWAY.ipv4, site.fromOutside);
  await site.init("--compact");
  await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", inFolder("deploy-key")]);
  const deployKeys = { ci: readFileSync(inFolder("deploy-key.pub"), "utf8").trim() };
  site.configure({
    "datacenters.dc3": { witness: true },
    "appServers.app.database": "app",
    "appServers.shop": { runtime: "container", database: "none", deployKeys },
    "services.shop": { http: 80, servers: "shop", hosts: ["shop.example.com"] },
    monitoring: { alerts: { email: receivers.settings.email } },
  });
  await setUpBackups(site);
  await site.install();
  await site.cli("hosts", "trust", "--yes");
  await site.up();
});
after(() => {
  receivers.stop();
  site.close();
});

test("a deploy key puts an image on the guests", async () => {
  writeFileSync(
    join(site.project, "deploy-target.json"),
    (await site.cli("deploy", "--export", "--group", "shop")).stdout,
  );
  const deploy = [
    join(ROOT, "commands/bin.js"),
    "deploy",
    "--target",
    "deploy-target.json",
    "--key",
    inFolder("deploy-key"),
    await buildImage("deployed"),
  ];
  await execOrThrow(...site.fromOutside(...deploy), { cwd: site.project, timeout: 600_000 });
  assert.equal(await readShop(), "deployed\n");
});

test("a restore brings back the rows of its backup", async () => {
  await waitForResponse("/rows/first", "PUT", 201);
  const [, id] = /backup ([0-9a-f]{8}): taken on acme-db/.exec((await site.cli("backup", "now")).text)!;
  await waitForResponse("/rows/too-late", "PUT", 201);
  await site.cli("restore", "--from", id!, "--yes");
  await waitForResponse("/rows/first", "GET", 200);
  await waitForResponse("/rows/too-late", "GET", 404);
});

test("writes go on without a host, which is reported as one datacenter", async () => {
  const readMails = () => Promise.resolve(receivers.mails.join());
  assert.doesNotMatch(await readMails(), /FIRING/);
  site.host("host-dc1").powerOff();
  await waitForResponse("/rows/outage", "PUT", 201);
  const mails = await until("the alert", readMails, (text) => text.includes("FIRING: DatacenterDown"), {
    seconds: 420,
  });
  assert.doesNotMatch(mails, /FIRING: ServerDown/);
});
