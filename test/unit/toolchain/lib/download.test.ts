import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { temporaryFolder } from "../../../support/folder.ts";

/* Tests the download of Pulumi's release archive, with a fake curl that serves files from a local folder. */

const LIBRARY = join(import.meta.dirname, "../../../..", "toolchain", "lib");
const folder = temporaryFolder();
const at = (name: string): string => join(folder.path, name);
const shell = (text: string): string => execFileSync("sh", ["-ec", text], { cwd: folder.path }).toString().trim();

before(() => {
  for (const name of ["bin", "served", "pulumi"]) mkdirSync(at(name));
  writeFileSync(
    at("bin/curl"),
    `#!/bin/sh\nwhile [ "$1" != -o ]; do shift; done\ncp "${at("served")}/\${3##*/}" "$2"\n`,
    {
      mode: 0o755,
    },
  );
  for (const name of ["pulumi", "pulumi-language-nodejs"])
    writeFileSync(at(`pulumi/${name}`), "#!/bin/sh\necho v1.2.3\n", { mode: 0o755 });
  shell("tar -czf served/pulumi-v1.2.3-linux-x64.tar.gz pulumi");
});
after(() => folder.remove());

function download(sum: string): { code: number | null; said: string } {
  writeFileSync(
    at("served/pulumi-1.2.3-checksums.txt"),
    `${"0".repeat(64)}  other\n${sum}  pulumi-v1.2.3-linux-x64.tar.gz\n`,
  );
  const script = `. ${LIBRARY}/common.sh; . ${LIBRARY}/download.sh
    vendor_architecture() { echo x64; }
    work=${folder.path} pulumi_version=1.2.3; rm -rf ${at("engine")}; download_engine ${at("engine")}`;
  const env = { ...process.env, PATH: `${at("bin")}:${process.env["PATH"]!}` };
  const { status, stderr } = spawnSync("bash", ["-c", script], { env, encoding: "utf8" });
  return { code: status, said: stderr };
}

test("the Pulumi archive is installed only if it matches the published checksum", () => {
  const sum = shell("sha256sum served/pulumi-v1.2.3-linux-x64.tar.gz").split(" ")[0]!;
  assert.equal(download(sum).code, 0);
  assert.ok(existsSync(at("engine/pulumi")));
  const refused = download(sum.replace(/^./, (digit) => (digit === "0" ? "1" : "0")));
  assert.notEqual(refused.code, 0);
  assert.match(refused.said, /does not match the published checksum/);
  assert.ok(!existsSync(at("engine")));
});
