import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { useOnlyBuildah } from "../../support/container-images/useOnlyBuildah.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import { findImage } from "../harness/image.ts";
import { RENDERED_VIPS } from "../harness/rendered.ts";

const site = new DeploySite({ runtime: "container" });
site.stack = { services: { web: { http: 80, https: 443, certificate: "www" } } };
before(() => site.boot());
after(() => site.close());

test("a deploy key builds and deploys the current folder, once the build cannot read that key", async (t) => {
  await useOnlyBuildah(t);
  cpSync(join(findImage("debian-13"), "bin/busybox"), site.path("httpd"));
  writeFileSync(site.path("index.html"), "built");
  writeFileSync(site.path("Dockerfile"), 'FROM scratch\nCOPY . /\nEXPOSE 3000\nCMD ["/httpd", "-f", "-p", "3000"]');
  const deploy = () => site.run([...HA_CLUSTER, "deploy", "--key", "ci"], { env: { PATH: process.env["PATH"] } });

  const refused = await deploy();
  assert.equal(refused.code, 2);
  assert.match(refused.stderr, /\bci\b.*\.dockerignore/);

  writeFileSync(site.path(".dockerignore"), "*\n!httpd\n!index.html");
  const { code, stdout, stderr } = await deploy();
  assert.equal(code, 0, stdout + stderr);
  assert.equal((await site.client.get(`http://${RENDERED_VIPS[0]!}`, 30)).trim(), "built");
});
