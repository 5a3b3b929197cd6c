import "../harness/isolateEnvironment.ts";
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { lab, openTestStack, STACK_NAME, stackFile } from "../../test/cloud/harness/support.ts";
import { getLabStackStateFolder, ROOT } from "../harness/lab/paths.ts";
import type { StackFile } from "../harness/stackFile.ts";
import { unpackLatestRelease } from "../harness/unpackLatestRelease.ts";
import { formatMarkdownTable } from "./report.ts";

/*
 * Times common kinds of `pulumi up` on a cluster with five PHP sites, with this version and then with 0.3.0.
 * Usage, as root: npm run bench:changes. It empties the lab's project "test".
 */

const SITES = ["a", "b", "c", "d", "e"];

function addSite(file: StackFile, folder: string, name: string): void {
  const release = join(folder, name);
  mkdirSync(release);
  writeFileSync(join(release, "index.php"), `<?php echo "${name}";`);
  file.set(`appServers.${name}`, {
    runtime: "php",
    release,
    database: name,
    perDatacenter: { dc1: 1, dc2: 1, dc3: 0 },
  });
  file.set(`services.${name}`, { vips: ["www", "api"], http: 80, hosts: [`${name}.example.com`], servers: name });
}

function addManyFiles(release: string): void {
  for (let index = 0; index < 10_000; index++) writeFileSync(join(release, `${index}.bin`), randomBytes(10_000));
}

const CHANGES: Record<string, (file: StackFile, folder: string) => unknown> = {
  "Build 16 servers": (file, folder) => SITES.forEach((name) => addSite(file, folder, name)),
  Nothing: () => undefined,
  "Add a sixth site": (file, folder) => addSite(file, folder, "f"),
  "Add a server to a site": (file) => file.set("appServers.a.perDatacenter.dc3", 1),
  "Release one line": (_, folder) => writeFileSync(join(folder, "b/index.php"), '<?php echo "new";'),
  "Release 10,000 files, 100 MB": (_, folder) => addManyFiles(join(folder, "b")),
};

async function timeChanges(checkout: string): Promise<number[]> {
  await lab.deleteResources();
  rmSync(getLabStackStateFolder(STACK_NAME), { recursive: true, force: true });
  const folder = createPrivateFolder("changes");
  const file = stackFile(checkout).delete("appServers").delete("services").delete("certificates");
  file.set("internal.cidr", "198.51.100.0/24");
  const seconds = [];
  for (const [name, change] of Object.entries(CHANGES)) {
    change(file, folder);
    const stack = await openTestStack(file, folder, checkout);
    const started = performance.now();
    const output = await stack.up();
    seconds.push((performance.now() - started) / 1000);
    console.error(`${output}\n${name}: ${seconds.at(-1)!.toFixed(1)} s`);
  }
  return seconds;
}

const ours = await timeChanges(ROOT);
const theirs = await timeChanges(await unpackLatestRelease(createPrivateFolder("bench")));
const rows = Object.keys(CHANGES).map((name, at) => [
  name,
  ours[at]!.toFixed(1),
  theirs[at]!.toFixed(1),
  (ours[at]! / theirs[at]!).toFixed(2),
]);
console.log(formatMarkdownTable(["Change", "Seconds", "With 0.3.0", "Ratio"], rows));
