import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildAptArchive } from "../../cloud/examples/downloads.ts";
import { mountAptArchive } from "../../cloud/examples/packageMirror.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import type { RawStack } from "../../support/specs.ts";
import { assertDone } from "../harness/databases.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import { findImage } from "../harness/image.ts";
import {
  EARLIER_NODE_MIRROR,
  NODE_MIRROR,
  NODE_VERSIONS,
  serveNodeMirror,
  startNodeMirror,
} from "../harness/nodeMirror.ts";

/** The git command that prints the installer of 0.3.0, which used Debian's Node.js. */
const PRINT_OLD_INSTALLER = ["grep", "-h", "", "4de125c0", "--", "*/install-dependencies.sh"];
const { older, newer } = NODE_VERSIONS;

const group: RawStack = { runtime: "node" };
const site = new DeploySite(group, "debian-13");

before(async () => {
  site.prepareServer = async (machine) => {
    await mountAptArchive(machine, await buildAptArchive(["npm"], findImage(site.site.image)));
    await serveNodeMirror(machine);
  };
  await site.boot();
});
after(() => site.close());

async function runCommand(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await site.run([...HA_CLUSTER, ...args], { timeout: 600_000 });
  assert.equal(code, 0, stdout + stderr);
}

async function deploy(name: string): Promise<void> {
  writeRelease(site.path("shop"), {
    "package.json": JSON.stringify({ name, engines: { node: ">=20" } }),
    "server.js": `require("http").createServer((_, response) => response.end(process.version)).listen(process.env.PORT);`,
  });
  await runCommand("deploy", "shop");
}

async function changeGroup(keys: RawStack): Promise<void> {
  Object.assign(group, keys);
  await site.pushApps();
}

const readVersions = () =>
  Promise.all(site.target.servers.map(({ address }) => site.balancer.output(`curl -sS http://${address}:8080/`)));

test("a release of 0.3.0 keeps its process and Debian's Node.js, until a rebuild gets the newest LTS", async () => {
  const app = site.apps[0]!;
  const installer = await execOrThrow("git", ["-C", ROOT, ...PRINT_OLD_INSTALLER]);
  assertDone(await app.run("cat >/opt/ha-cluster/install-dependencies.sh", installer));
  await deploy("first");
  const readPid = () => app.output("systemctl show --value -p MainPID app");
  const pid = await readPid();
  app.installScripts("python");
  await changeGroup({ nodeMirror: EARLIER_NODE_MIRROR });
  assert.deepEqual([await readPid(), await readVersions()], [pid, [await app.output("node --version")]]);
  await runCommand("rebuild");
  assert.deepEqual(await readVersions(), [older]);
});

test("a new server that has to build the running release uses its version, although there is a newer LTS", async () => {
  await changeGroup({ nodeMirror: NODE_MIRROR });
  await site.addServer("debian-12");
  site.exportTarget();
  assert.deepEqual(await readVersions(), [older, older]);
});

test("the next release gets the newer LTS, and a rollback returns to the older one without the mirror", async () => {
  await deploy("second");
  assert.deepEqual(await readVersions(), [newer, newer]);
  for (const app of site.apps) await app.output("systemctl stop node-mirror");
  await runCommand("release", "--to", "previous");
  assert.deepEqual(await readVersions(), [older, older]);
});

test("with buildOnEachServer, a server takes the version from a peer's build instead of asking the mirror", async () => {
  await changeGroup({ buildOnEachServer: true });
  for (const app of site.apps)
    await app.output(
      `cd /srv/app; mkdir -m 755 releases/late; tar -xf current/.ha-cluster-source.tar -C releases/late`,
    );
  await startNodeMirror(site.apps[0]!);
  // The second server's index would give it the older version.
  await site.apps[1]!.output("mkdir /run/behind && ln -s /node-mirror/earlier /run/behind/dist");
  await startNodeMirror(site.apps[1]!, "/run/behind");
  for (const app of site.apps) await app.output("/opt/ha-cluster/switch-release.sh --stage late");
  for (const app of site.apps) await app.output("/opt/ha-cluster/switch-release.sh --deploy late");
  assert.deepEqual(await readVersions(), [newer, newer]);
});
