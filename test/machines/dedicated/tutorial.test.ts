import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildAptArchive } from "../../cloud/examples/downloads.ts";
import { installPackage, packTarball } from "../../daemons/pulumi/install.ts";
import { DedicatedSite, GATEWAY } from "../harness/dedicatedSite.ts";
import { buildImage, findImage } from "../harness/image.ts";
import { addIpv6 } from "./addIpv6.ts";

/* Follows docs/dedicated-hosts.md with the installed package, its unedited stack file, and an image like Debian's. */

const IMAGE = "debian-13-bare";
let site: DedicatedSite;

before(async () => {
  await buildImage(IMAGE);
  const packages = readFileSync(join(ROOT, "dev/lab/image/packages.txt"), "utf8").match(/^[^#\s]+/gm)!;
  const archive = await buildAptArchive(packages, findImage(IMAGE));
  site = new DedicatedSite(findImage(IMAGE));
  site.serve("python3", "-m", "http.server", "--bind", GATEWAY.ipv4, "--directory", archive, "8010");
  site.extraFiles["/etc/apt/sources.list"] = `deb [trusted=yes] http://${GATEWAY.ipv4}:8010/ ./\n`;
  await installPackage(await packTarball(site.site.directory), site.project);
});
after(() => site.close());

test("the tutorial builds nine hosts from the generated cloud-init files", async () => {
  await site.init();
  await site.install();
  await site.cli("hosts", "trust", "--yes");
  await site.cli("preflight");
  await site.up();
  assert.equal(await site.request("/rows/tutorial", "PUT"), 201);
  await site.cli("status");
});

test("IPv6 is added with no failed request", async (t) => {
  t.diagnostic(`${await addIpv6(site)} requests`);
});

test("a host has its network after a reboot", async () => {
  const host = site.host("lb-dc3");
  host.powerOff();
  await host.powerOn();
  await host.output("systemctl is-system-running --wait || :");
  assert.match((await site.cli("ssh", "lb-dc3", "ip", "-o", "addr")).stdout, /203\.0\.113\.13\/24[^]*2001:db8:45:/);
});
