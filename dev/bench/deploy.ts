import "../harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { cpSync, existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createSync as createTar } from "tar";
import { execOrThrow } from "../../clients/process/exec.ts";
import { ROOT } from "../harness/lab/paths.ts";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { requestFromClient } from "../harness/http.ts";
import { removeLeftovers } from "../../test/cloud/harness/leftovers.ts";
import { cluster, lab, openTestStack, runCliOrFail, STACK_NAME, stackFile } from "../../test/cloud/harness/support.ts";
import { DeploySite } from "../../test/machines/harness/deploySite.ts";

const USAGE = `usage: npm run bench:deploy -- time CHECKOUT | bytes

Compares a one-line release by \`ha-cluster deploy\` with one by \`pulumi up --yes\`.

  time   runs both on one cluster, and empties the lab's test project. CHECKOUT is the version of ha-cluster that runs
         \`pulumi up\`, with its dependencies installed
  bytes  measures the traffic to one server for a large release, without the lab cloud`;

const LARGE_RELEASE_FILES = 20_000;
/** Large files are left out, because they would flatter rsync. */
const MAX_FILE_BYTES = 100_000;

const folder = createPrivateFolder("bench");
const shop = join(folder, "shop");

function writePage(page: string): void {
  mkdirSync(shop, { recursive: true });
  writeFileSync(
    join(shop, "wsgi.py"),
    `def application(_, start):\n    start("200 OK", [])\n    return [b"${page}"]\n`,
  );
}

async function assertServed(page: string): Promise<void> {
  const responses = cluster.appServers.map(() => requestFromClient(lab, cluster.url("ipv4", "/")));
  for (const { body } of await Promise.all(responses)) assert.equal(body.trim(), page);
}

/** Changes one line of the application, and returns the seconds that `release` takes. */
async function timeRelease(page: string, release: () => Promise<unknown>): Promise<number> {
  writePage(page);
  const started = performance.now();
  await release();
  const seconds = (performance.now() - started) / 1000;
  await assertServed(page);
  console.error(`${page}: ${seconds.toFixed(1)} s`);
  return seconds;
}

function deploy(): Promise<string> {
  const args = [join(ROOT, "commands/bin.js"), "deploy", "shop", "--key", "key"];
  return execOrThrow(process.execPath, args, { cwd: folder, echo: (text) => process.stderr.write(text) });
}

async function timePulumiRelease(checkout: string): Promise<number> {
  const stack = await openTestStack(stackFile(checkout).set("appServers.app.release", shop), folder, checkout);
  await timeRelease("new cluster", () => stack.up());
  const args = ["up", "--yes", "--stack", STACK_NAME, "--config-file", stack.options.configFile!];
  return timeRelease("pulumi up", () => stack.runOrThrow(args));
}

async function changeToDeployKeys(): Promise<void> {
  await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(folder, "key")]);
  const keys = { ci: readFileSync(join(folder, "key.pub"), "utf8") };
  const stack = await openTestStack(stackFile().set("appServers.app.deployKeys", keys), folder);
  await stack.up();
  await assertServed("pulumi up");
  writeFileSync(join(folder, "deploy-target.json"), await runCliOrFail("deploy", stack, "--export"));
}

/** Fills the release with real files, which all get a new modification time, as in a fresh checkout. */
function copyLibraries(): void {
  const source = join(ROOT, "node_modules");
  const files = readdirSync(source, { recursive: true, encoding: "utf8" }).filter((path) => {
    const stats = lstatSync(join(source, path));
    return !path.startsWith(".cache") && stats.isFile() && stats.size < MAX_FILE_BYTES;
  });
  for (let index = 1; index < LARGE_RELEASE_FILES; index++) {
    const path = files[index % files.length]!;
    cpSync(join(source, path), join(shop, `lib${Math.floor(index / files.length)}`, path));
  }
}

function printComparison(unit: string, pulumi: number, ours: number): void {
  console.log(
    `pulumi up: ${pulumi.toFixed(1)} ${unit}; ha-cluster deploy: ${ours.toFixed(1)} ${unit}; ratio ${(ours / pulumi).toFixed(3)}`,
  );
}

async function compareBytes(): Promise<void> {
  const site = new DeploySite({});
  // All traffic into the server counts, including packet headers and health checks.
  const readReceivedBytes = async () => Number(await site.apps[0]!.output("awk '/eth0:/ { print $2 }' /proc/net/dev"));
  const measureRelease = async (page: string): Promise<number> => {
    writePage(page);
    copyLibraries();
    const before = await readReceivedBytes();
    const { code, stdout, stderr } = await site.cli("deploy", shop);
    console.error(stdout + stderr);
    assert.equal(code, 0);
    return (await readReceivedBytes()) - before;
  };
  try {
    await site.boot();
    await measureRelease("one");
    const received = await measureRelease("two");
    // The archive that `pulumi up` uploads to each server; see clients/releases/readReleases.ts.
    const file = join(folder, "release.tar.gz");
    createTar({ file, cwd: shop, gzip: { level: 1 }, portable: true }, ["."]);
    printComparison("KiB", statSync(file).size / 1024, received / 1024);
  } finally {
    site.close();
  }
}

async function compareTimes(checkout: string): Promise<void> {
  await removeLeftovers();
  try {
    const pulumiSeconds = await timePulumiRelease(checkout);
    await changeToDeployKeys();
    printComparison("s", pulumiSeconds, await timeRelease("ha-cluster deploy", deploy));
  } finally {
    await removeLeftovers();
  }
}

async function main([part, checkout]: string[]): Promise<void> {
  if (part === "bytes") await compareBytes();
  else if (part === "time" && checkout && existsSync(join(checkout, "Pulumi.yaml")))
    await compareTimes(resolve(checkout));
  else throw new Error(USAGE);
}

main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
