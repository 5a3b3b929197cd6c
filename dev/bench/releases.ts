import "../harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { readReleases } from "../../clients/releases/readReleases.ts";
import { NextjsSite } from "../../test/machines/examples/nextjsSite.ts";
import { dualStack, specOf } from "../../test/support/specs.ts";
import { computeMinMedianMax } from "./report.ts";

const USAGE = `usage: npm run bench:releases -- build | listing

  build    compares the servers' CPU time for a one-line change to the Next.js example with building on each server.
           Needs root and the lab's images, but not the lab cloud
  listing  compares the CPU time that a preview takes to read a release of 500,000 files with one of 50,000.
           Needs 2.5 GiB in /dev/shm`;

const FILES_PER_FOLDER = 100;
const LISTING_RUNS = 3;

async function measureCpuSeconds(site: NextjsSite, heading: string): Promise<number> {
  const readTotal = (): number => site.apps.reduce((sum, app) => sum + app.readCpuSeconds(), 0);
  const before = readTotal();
  console.error(await site.deploy(heading));
  return readTotal() - before;
}

async function compareBuilds(): Promise<void> {
  const site = new NextjsSite();
  try {
    site.group["buildOnEachServer"] = true;
    await site.boot();
    await site.deploy("A first release, which fills the download caches");
    for (const app of site.apps) await app.output("rm -r /srv/app/.ha-cluster-build/install-home/dependencies");
    const onEach = await measureCpuSeconds(site, "Installed and built on each server");
    site.group["buildOnEachServer"] = false;
    await site.pushApps();
    const once = await measureCpuSeconds(site, "Built once");
    console.log(
      `on each server: ${onEach.toFixed(1)} s; once: ${once.toFixed(1)} s; ratio ${(once / onEach).toFixed(2)}`,
    );
  } finally {
    site.close();
  }
}

async function timeListing(files: number): Promise<number> {
  // On a disk, only the small release might fit the page cache.
  const folder = createPrivateFolder("bench", "/dev/shm");
  for (let index = 0; index < files; index++) {
    const parent = join(folder, "shop", "vendor", `library${Math.floor(index / FILES_PER_FOLDER)}`);
    if (index % FILES_PER_FOLDER === 0) mkdirSync(parent, { recursive: true });
    writeFileSync(join(parent, `${index}.py`), `${index}`);
  }
  const spec = specOf(dualStack({ appServers: { app: { release: "shop" } } }));
  const seconds: number[] = [];
  while (seconds.length < LISTING_RUNS) {
    const started = process.cpuUsage();
    const { problems } = await readReleases(spec, { appServers: [] }, folder, {
      servers: [],
      releases: {},
      uploadedReleases: {},
    });
    const { user, system } = process.cpuUsage(started);
    seconds.push((user + system) / 1e6);
    assert.deepEqual(problems, []);
  }
  return computeMinMedianMax(seconds).median;
}

async function compareListings(): Promise<void> {
  const [small, large] = [await timeListing(50_000), await timeListing(500_000)];
  console.log(
    `50,000 files: ${small.toFixed(1)} s; 500,000 files: ${large.toFixed(1)} s; ratio ${(large / small).toFixed(1)}`,
  );
}

async function main([part]: string[]): Promise<void> {
  if (part === "build") await compareBuilds();
  else if (part === "listing") await compareListings();
  else throw new Error(USAGE);
}

main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
