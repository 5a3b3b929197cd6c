import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { findImage } from "../../machines/harness/image.ts";
import { buildImageArchive } from "../../support/container-images/buildImages.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { cluster, lab, openTestStack, STACK_NAME, stackFile } from "../harness/support.ts";

const folder = temporaryFolder();
// A group cannot change its runtime.
before(() => removeLeftovers());
after(async () => {
  await removeLeftovers();
  folder.remove();
});

const archive = join(folder.path, "shop.tar");
const file = stackFile().set("appServers.app.runtime", "container").set("appServers.app.release", archive);

async function saveImage(page: string): Promise<void> {
  const dockerfile = `FROM localhost/web-servers
    RUN echo ${page} | tee /var/www/html/healthz >/var/www/html/index.html
    EXPOSE 80
    CMD ["apache2ctl", "-D", "FOREGROUND"]`;
  const busybox = join(findImage("debian-13"), "bin/busybox");
  copyFileSync(await buildImageArchive(dockerfile, busybox, { base: "web-servers" }), archive);
}

const readReceivedBytes = async (): Promise<number> =>
  Number(await lab.sshOrThrow(`${STACK_NAME}-app-dc1-1`, "awk '/eth0:/ { print $2 }' /proc/net/dev"));

test("`pulumi up` builds a cluster from an image archive, and then uploads only the changed layer", async () => {
  await saveImage("first");
  await ensureDeployed(file, folder.path);
  const first = await readReceivedBytes();
  await saveImage("second");
  await (await openTestStack(file, folder.path)).up();
  for (let count = 0; count < 6; count++)
    assert.equal((await requestFromClient(lab, cluster.url("ipv4", "/"))).body.trim(), "second");
  assert.ok((await readReceivedBytes()) - first < first / 10);
});
