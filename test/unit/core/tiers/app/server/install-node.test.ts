import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { PACKAGE_ROOT } from "../../../../../../clients/project.ts";
import { readNodeFiles } from "../../../../../../core/push/readNodeFiles.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const PLATFORM = `linux-${process.arch}`;
const RELEASES = {
  "v22.1.0": false,
  "v22.10.0": false,
  "v22.22.3": "Jod",
  "v24.2.0": false,
  "v24.16.0": "Krypton",
  "v25.8.2": false,
};
const index = [
  ...Object.entries(RELEASES).map(([version, lts]) => ({ version, lts, files: [PLATFORM] })),
  { version: "v24.17.0", lts: "Krypton", files: ["win-x64-zip"] },
];
const mirror = join(folder.path, "dist");
mkdirSync(join(mirror, "v22.1.0"), { recursive: true });
writeFileSync(join(mirror, "index.json"), JSON.stringify(index));

/** Runs shell code in a release with these files, and with the tests' Node.js in place of Debian's. */
function runInRelease(code: string, files: Record<string, string | Buffer>, engines?: string) {
  const cwd = mkdtempSync(join(folder.path, "release-"));
  const all = { "package.json": JSON.stringify({ type: "module", engines: { node: engines } }), ...files };
  for (const [name, content] of Object.entries(all)) writeFileSync(join(cwd, name), content);
  const script = `${readNodeFiles().scripts["install-node.sh"]!}
    run_debian_node() { '${process.execPath}' "$@"; }
    ${code}`;
  const env = {
    PATH: process.env["PATH"],
    HOME: cwd,
    NODE_PATH: join(PACKAGE_ROOT, "node_modules"),
    NODEJS_ORG_MIRROR: `file://${mirror}/`,
  };
  return spawnSync("sh", ["-c", script], { cwd, env, encoding: "utf8" });
}

function selectVersion(files: Record<string, string | Buffer>, engines?: string): string {
  const { stdout, stderr } = runInRelease("select_node_version", files, engines);
  return (stdout + stderr).trim();
}

test(".nvmrc decides, in the forms that nvm and its relatives accept", () => {
  const cases: [text: string | Buffer, version: string][] = [
    ["v22\n", "v22.22.3"],
    ["22.1", "v22.1.0"],
    ["\uFEFF# pinned\r\n\r\nmirror=none\r\n  v24.2.0 # for now\r\n", "v24.2.0"],
    [Buffer.from("\uFEFF22.x\r\n", "utf16le"), "v22.22.3"],
    ["lts/*\n", "v24.16.0"],
    ["lts/Jod\n", "v22.22.3"],
    ["lts/-1\n", "v22.22.3"],
    ["node\n", "v25.8.2"],
    ["system\n", "system"],
  ];
  for (const [text, version] of cases)
    assert.equal(selectVersion({ ".nvmrc": text, ".node-version": "25" }, "24"), version, String(text));
  assert.equal(selectVersion({ ".nvmrc": "# none\n", ".node-version": "25\n" }, "24"), "v25.8.2");
});

test("otherwise the newest LTS release that fits `engines` runs, or the newest release if none is LTS", () => {
  const cases = [
    [undefined, "v24.16.0"],
    [">=20", "v24.16.0"],
    ["^20.19 || >= 22 <24", "v22.22.3"],
    [">=25", "v25.8.2"],
  ] as const;
  for (const [engines, version] of cases) assert.equal(selectVersion({}, engines), version, engines);
});

test("a version that does not exist is refused with the file that asks for it", () => {
  for (const wanted of ["23", "lts/iron", "lts/-2", "default", "$(id)"]) {
    const { status, stderr } = runInRelease("select_node_version", { ".nvmrc": wanted });
    assert.equal(status, 1);
    assert.ok(stderr.includes(".nvmrc") && stderr.includes(wanted), stderr);
  }
});

test("a download that is missing or differs from its checksum is refused", () => {
  const name = `node-v22.1.0-${PLATFORM}`;
  const install = () => runInRelease("add_node_to_release v22.1.0; cat .ha-cluster-tools/bin/node", {});
  assert.match(install().stderr, /nodeMirror/);
  const publish = `set -e; mkdir -p ${name}/bin ${name}/lib; echo "$0" >${name}/bin/node; tar -czf ${name}.tar.gz ${name}
    [ -e SHASUMS256.txt ] || sha256sum ${name}.tar.gz >SHASUMS256.txt`;
  spawnSync("sh", ["-c", publish, "original"], { cwd: join(mirror, "v22.1.0") });
  assert.equal(install().stdout, "original\n");
  spawnSync("sh", ["-c", publish, "changed"], { cwd: join(mirror, "v22.1.0") });
  const { status, stdout, stderr } = install();
  assert.deepEqual([status, stdout], [1, ""]);
  assert.match(stderr, /checksum/);
});
