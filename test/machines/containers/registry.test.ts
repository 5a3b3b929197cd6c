import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildImageArchive, type ExampleImage } from "../../support/container-images/buildImages.ts";
import type { RawStack } from "../../support/specs.ts";
import { findImage } from "../harness/image.ts";
import { RENDERED_VIPS } from "../harness/rendered.ts";
import { run } from "../harness/shell.ts";
import { REGISTRY, REGISTRY_DATABASE_URL, REGISTRY_PASSWORD, RegistrySite } from "./registrySite.ts";

const SITE_URL = `http://${RENDERED_VIPS[0]!}`;

const site = new RegistrySite();
before(() => site.boot());
after(() => site.close());

const readRelease = async (): Promise<string | undefined> =>
  /release (v\d)/.exec(await site.client.get(SITE_URL, 30))?.[1];

async function assertExit(expected: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await site.cli(...args);
  assert.equal(code, expected, stdout + stderr);
  return stdout + stderr;
}

/** Deploys a second release and a broken one, and rolls back, while a client requests the page. */
async function assertRolloutsFailNoRequest(t: TestContext, name: ExampleImage): Promise<void> {
  assert.equal(await readRelease(), "v1");
  const done = new AbortController();
  const pages: (string | undefined)[] = [];
  const visit = async (): Promise<void> => {
    while (!done.signal.aborted) {
      pages.push(await readRelease());
      await sleep(200);
    }
  };
  const change = async (): Promise<void> => {
    t.diagnostic(await site.deploy(`${name}:v2`));
    assert.equal(await readRelease(), "v2");
    assert.match(await site.deploy(`${name}:broken`, 1), /Nonsense[^]*rolled back/);
    assert.equal(await readRelease(), "v2");
    await assertExit(0, "release", "--to", "previous");
    assert.equal(await readRelease(), "v1");
  };
  await Promise.all([visit(), change().finally(() => done.abort())]);
  t.diagnostic(`${pages.length} requests`);
  assert.equal(pages.filter((page) => page === undefined).length, 0);
}

/** Changes the group's keys. The next image brings the folders and commands that they name. */
async function changeKeys(keys: RawStack): Promise<void> {
  Object.assign(site.group, keys);
  await site.pushApps();
}

test("Apache on port 80 is deployed from the registry, and a new server copies it", async (t) => {
  await site.publish("apache");
  t.diagnostic(await site.deploy("apache:v1"));
  await site.services.output("systemctl stop docker-registry");
  await site.addServer();
  site.exportTarget();
  await site.services.output("systemctl start docker-registry");
  await assertRolloutsFailNoRequest(t, "apache");
  assert.match(await assertExit(0, "logs"), /"GET \/ HTTP/);
});

test("an image that the servers have is deployed under another reference without a download", async () => {
  const index = await site.services.output(
    `skopeo inspect --raw --creds 'acme:${REGISTRY_PASSWORD}' docker://${REGISTRY.host}/acme/apache:v1`,
  );
  assert.match(await site.deploy(`apache@${/sha256:\w+/.exec(index)![0]}`), /pulled \S+ 0 KiB of new layers/);
});

test("the application cannot read the registry's login, and a missing tag changes nothing", async () => {
  const output = await assertExit(0, "exec", "--", "sh", "-c", "env; grep -rs pull:me /.ha-cluster/etc/ha-cluster; :");
  assert.match(output, /^SECRET_KEY_BASE=/m);
  assert.doesNotMatch(output, /pull:me|REGISTRY/);
  assert.equal(await site.apps[0]!.output("journalctl | grep -c pull:me || :"), "0");
  assert.match(await site.deploy("apache:v9", 2), /cannot get \S+apache:v9[^]*manifest unknown/);
});

test("the operator's machine resolves a tag to the same digest as skopeo", async () => {
  const resolve = async (password: string): Promise<string> => {
    const script = `require(${JSON.stringify(join(ROOT, "clients/releases/resolveImageDigest.ts"))})
      .resolveImageDigest({ host: "${REGISTRY.host}", repository: "acme/apache", tag: "v2" }, { user: "acme", password: process.argv[1] })
      .then(console.log, (error) => console.log(error.message))`;
    const node = [process.execPath, "-e", script, password];
    const environment = `NODE_EXTRA_CA_CERTS=${site.path("ca.pem")}`;
    return (await run(["ip", "netns", "exec", site.services.namespace, "env", environment, ...node])).text.trim();
  };
  const digest = await site.services.output(
    `skopeo inspect --creds 'acme:${REGISTRY_PASSWORD}' --format '{{.Digest}}' docker://${REGISTRY.host}/acme/apache:v2`,
  );
  assert.equal(await resolve(REGISTRY_PASSWORD), digest);
  assert.match(await resolve("wrong"), /refuses access to acme\/apache as acme/);
});

test("an archive that unpacks to more than the limit is refused on a deployment with a key", async () => {
  await site.services.output(`set -e; mkdir -p /big/root && cd /big && truncate -s 11G root/zeros
    tar -cSf layer.tar -C root . && echo '{"os":"linux","architecture":"'$(dpkg --print-architecture)'"}' >config.json
    echo '[{"Config":"config.json","Layers":["layer.tar"]}]' >manifest.json && tar -czf big.tgz *.json layer.tar`);
  const encoded = await site.services.output("base64 /big/big.tgz");
  await site.run(["sh", "-c", "base64 -d >big.tgz"], { input: encoded });
  assert.match(await assertExit(1, "deploy", "big.tgz"), /unpacks to more than 10 GiB/);
  const busybox = join(findImage("debian-13"), "bin/busybox");
  const foreign = await buildImageArchive("FROM --platform=linux/s390x scratch\nCOPY busybox /busybox", busybox);
  assert.match(await assertExit(1, "deploy", foreign), /is for linux\/s390x/);
  assert.equal(await readRelease(), "v1");
});

test("Rails migrates, and reaches its database over TLS", async (t) => {
  await site.publish("rails");
  await changeKeys({
    environment: { DATABASE_URL: REGISTRY_DATABASE_URL, WEB_CONCURRENCY: "0" },
    migrate: "bin/rails db:prepare",
  });
  t.diagnostic(await site.deploy("rails:v1"));
  await assertRolloutsFailNoRequest(t, "rails");
  const script = "puts [Etc.getpwuid.name, Note.count].join(':')";
  assert.match(await assertExit(0, "exec", "--", "bin/rails", "runner", script), /^rails:0$/m);
});

test("Next.js serves its pages, and nginx its scripts", async (t) => {
  await site.publish("nextjs");
  // It takes over the table and the URL of Rails, but its driver ignores that URL's TLS settings.
  await site.services.output("mariadb -e 'ALTER USER shop REQUIRE NONE'");
  await changeKeys({ migrate: "true", static: { "/_next/static": "app/.next/static" } });
  t.diagnostic(await site.deploy("nextjs:v1"));
  await assertRolloutsFailNoRequest(t, "nextjs");
  const [script] = /\/_next\/static\/[^"]+\.js/.exec(await site.client.get(SITE_URL, 30))!;
  assert.match((await site.run(["curl", "-fsSI", SITE_URL + script])).stdout, /^server: nginx/im);
});
