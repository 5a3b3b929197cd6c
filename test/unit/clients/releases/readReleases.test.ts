import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { createPlan } from "../../../../core/plan/plan.ts";
import {
  type ReleaseReadResult,
  readReleases,
  type DeployedReleases,
} from "../../../../clients/releases/readReleases.ts";
import {
  describeReleaseChanges,
  listReleaseNameInputs,
  toRecordedReleases,
} from "../../../../core/tiers/app/release.ts";
import { writeDamagedArchives } from "../../../support/damagedArchives.ts";
import { dualStack, specOf } from "../../../support/specs.ts";

const NOTHING_DEPLOYED: DeployedReleases = { servers: [], releases: {}, uploadedReleases: {} };

let folder: string;
before(() => (folder = mkdtempSync(join(tmpdir(), "releases-"))));
after(() => rmSync(folder, { recursive: true, force: true }));

function writeFiles(name: string, files: Record<string, string>): void {
  for (const [path, text] of Object.entries(files)) {
    const file = join(folder, name, path);
    mkdirSync(join(file, ".."), { recursive: true });
    writeFileSync(file, text);
  }
}

function read(release: string, standing = NOTHING_DEPLOYED, keys = {}): Promise<ReleaseReadResult> {
  const spec = specOf(dualStack({ appServers: { app: { release, ...keys } } }));
  return readReleases(spec, createPlan(spec), folder, standing);
}

const pathOf = async (release: string): Promise<string> => (await read(release)).releases["app"]!.path;

test("a release's name depends on its content, not on its location, timestamps or archive format", async () => {
  const files = { "index.php": "<?php", "lib/a.php": "a", "bin/run": "#!/bin/sh" };
  writeFiles("a/shop", files);
  writeFiles("b/shop", { ...files });
  execFileSync("git", ["init", "-q", join(folder, "b/shop")]);
  for (const each of ["a", "b"]) chmodSync(join(folder, each, "shop/bin/run"), 0o755);
  chmodSync(join(folder, "b/shop/index.php"), 0o600);
  utimesSync(join(folder, "b/shop/index.php"), 1, 1);
  execFileSync("tar", ["-czf", join(folder, "shop.tgz"), "-C", join(folder, "a/shop"), "."]);
  const path = await pathOf("a/shop");
  assert.match(path, /^releases\/shop-[0-9a-f]{12}$/);
  assert.deepEqual([await pathOf("b/shop/"), await pathOf("./shop.tgz")], [path, path]);

  // Servers refuse to copy a release from a peer if its name begins with a dot.
  writeFiles("-.shop", files);
  assert.match(await pathOf("./-.shop"), /^releases\/shop-[0-9a-f]{12}$/);

  chmodSync(join(folder, "b/shop/bin/run"), 0o644);
  const others = [await pathOf("b/shop")];
  writeFiles("b/shop", { "bin/run": "#!/bin/bash" });
  others.push(await pathOf("b/shop"));
  symlinkSync("index.php", join(folder, "b/shop/link"));
  others.push(await pathOf("b/shop"));
  assert.equal(new Set([path, ...others]).size, 4);
});

const [FILE, EXECUTABLE, LINK] = [0o100644, 0o100755, 0o120777];
type Entry = [path: string, mode: number, text: string];

function zip(name: string, entries: readonly Entry[]): void {
  const script = `import json, sys, zipfile
with zipfile.ZipFile(sys.argv[1], "w") as archive:
    for path, mode, text in json.load(sys.stdin):
        entry = zipfile.ZipInfo(path)
        entry.external_attr = mode << 16
        archive.writestr(entry, text, zipfile.ZIP_DEFLATED)`;
  execFileSync("python3", ["-c", script, join(folder, name)], { input: JSON.stringify(entries) });
}

function unzip(name: string, into: string): void {
  const script = join(import.meta.dirname, "../../../../core/tiers/app/server/unzip-release.py");
  execFileSync("python3", [script, join(folder, name), join(folder, into)], { stdio: "pipe" });
}

test("a zip release is identified by its unpacked content, regardless of entry order", async () => {
  const entries: Entry[] = [
    ["bin/", 0o40755, ""],
    ["bin/run", EXECUTABLE, "#!/bin/sh"],
    ["run", LINK, "bin/run"],
    ["größe", FILE, "0".repeat(1_000_000)],
  ];
  zip("packed.war", entries);
  zip("packed.zip", [...entries].reverse());
  unzip("packed.war", "packed");
  const { path, files, archive } = (await read("packed.war")).releases["app"]!;
  assert.deepEqual([await pathOf("packed"), await pathOf("packed.zip")], [path, path]);
  for (const line of [/^\w{12} runs bin\/run$/m, /^-> bin\/run run$/m, /^\w{12} größe$/m]) assert.match(files, line);
  assert.equal(archive!.kib, 1000);
});

test("unpacking a zip never writes through its symbolic links", () => {
  mkdirSync(join(folder, "theirs"));
  zip("through.zip", [
    ["out", LINK, "../theirs"],
    ["out/file", FILE, "x"],
  ]);
  assert.throws(() => unzip("through.zip", "through"), /NotADirectoryError/);
  assert.deepEqual(readdirSync(join(folder, "theirs")), []);
});

test("a zip deployed by an earlier ha-cluster version keeps its release name until the file changes", async () => {
  zip("old.war", [["index.jsp", FILE, "1"]]);
  const sum = hash("sha256", readFileSync(join(folder, "old.war")));
  const path = `releases/old-${hash("sha256", `${sum} old.war\n`).slice(0, 12)}`;
  const { releases } = await read("old.war", {
    ...NOTHING_DEPLOYED,
    releases: { app: { from: "old.war", path, files: "" } },
  });
  assert.equal(releases["app"]!.path, path);
  zip("old.war", [["index.jsp", FILE, "2"]]);
  const next = await read("old.war", { ...NOTHING_DEPLOYED, releases: toRecordedReleases(releases) });
  assert.match(describeReleaseChanges(next.releases, toRecordedReleases(releases))[0]!, /; changed index\.jsp$/);
});

test("the summary lists the changed files of a release, or the changed folders of a large one", async () => {
  writeFiles("site", { "index.php": "1", "old.php": "1", "lib/same.php": "1" });
  const { releases } = await read("site");
  const before = toRecordedReleases(releases);
  assert.deepEqual(describeReleaseChanges(releases, before), []);
  rmSync(join(folder, "site/old.php"));
  writeFiles("site", { "index.php": "2", "new.php": "2" });
  const after = (await read("site")).releases;
  assert.deepEqual(describeReleaseChanges(after, before), [
    `app: deploys ${after["app"]!.path}, replacing ${before["app"]!.path}; changed index.php; new new.php; removed old.php`,
    "if the upload of a release is interrupted, that server is unchanged; run `pulumi up` again",
  ]);

  const many = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`lib/part${at % 7}/${at}.php`, `${at}`]));
  writeFiles("large", { "index.php": "1", ...many });
  const large = (await read("large")).releases;
  assert.ok(large["app"]!.files.split("\n").length < 10, large["app"]!.files);
  writeFiles("large", { "lib/part3/3.php": "other" });
  assert.match(
    describeReleaseChanges((await read("large")).releases, toRecordedReleases(large))[0]!,
    /; changed lib\/part3\/…$/,
  );
});

test("an invalid release is reported with its stack file key and a hint", async () => {
  mkdirSync(join(folder, "nothing"));
  writeFiles("", { "notes.txt": "x", "broken.tar.gz": "x", "broken.war": "x" });
  zip("outside.zip", [["../index.php", FILE, "x"]]);
  zip("windows.zip", [["lib\\a.php", FILE, "x"]]);
  zip("empty.zip", []);
  execFileSync("mkfifo", [join(folder, "large/pipe")]);
  const cases: [string, RegExp][] = [
    ["no-such", /"no-such" does not exist \(.*\/no-such\)/],
    ["nothing", /is empty/],
    ["notes.txt", /is not a folder, or an archive/],
    ["broken.tar.gz", /"broken\.tar\.gz" \S/],
    ["broken.war", /cannot be read as a zip: \S/],
    ["outside.zip", /cannot be read as a zip: invalid relative path/],
    ["windows.zip", /cannot be read as a zip: invalid characters/],
    ["empty.zip", /is empty/],
    ["large", /contains "pipe", which is not a file, a folder or a link/],
  ];
  for (const [release, cause] of cases) {
    const { problems, releases } = await read(release);
    assert.deepEqual([problems.length, Object.keys(releases)], [1, []], release);
    assert.equal(problems[0]!.path, "appServers.app.release");
    assert.match(problems[0]!.cause, cause);
    assert.match(problems[0]!.hint, /give the path of a folder/);
  }
});

test("an archive with a changed byte or without its checksum is refused", async () => {
  for (const file of writeDamagedArchives(join(folder, "damaged"))) {
    const { problems } = await read(file, NOTHING_DEPLOYED, { runtime: "java" });
    assert.match(problems[0]?.cause ?? file, /wrong checksum of index\.php|incorrect data check|unexpected end/);
    assert.match(problems[0]!.hint, /^create or copy it again/);
  }
});

test("a release that is missing locally is only a warning if every server already has it", async () => {
  const path = "releases/shop-0123456789ab";
  const servers = ["app-dc1-1", "app-dc2-1", "lb-dc1"].map((id) => ({ id }));
  const standing: DeployedReleases = {
    servers,
    releases: { app: { from: "../elsewhere", path, files: "" } },
    uploadedReleases: { "app-dc1-1": path, "app-dc2-1": path },
  };
  const kept = await read("../elsewhere", standing);
  assert.deepEqual(kept.problems, []);
  assert.deepEqual(kept.releases, { app: { from: "../elsewhere", path, files: "" } });
  assert.match(kept.warnings[0]!.cause, new RegExp(`the servers keep ${path}`));

  const half = await read("../elsewhere", { ...standing, uploadedReleases: { "app-dc1-1": path } });
  assert.match(half.problems[0]!.cause, /does not exist .*, and app-dc2-1 lacks it$/);
  assert.equal((await read("../mistyped", standing)).problems.length, 1);
});

test("`dependencies` must name a file of the release, and a local virtual environment is not uploaded", async () => {
  writeFiles("site", { "requirements.txt": "wagtail", ".venv/bin/python": "" });
  const { releases, problems } = await read("site", NOTHING_DEPLOYED, { dependencies: "./requirements.txt" });
  assert.deepEqual(problems, []);
  assert.doesNotMatch(releases["app"]!.files, /venv/);
  const missing = await read("site", NOTHING_DEPLOYED, { dependencies: "production.txt" });
  assert.deepEqual(
    missing.problems.map(({ path }) => path),
    ["appServers.app.dependencies"],
  );
});

test("`exclude` follows .gitignore's syntax", async () => {
  const paths = [".env", ".env.test", "package.json", "node_modules/a", "tests/a", "lib/tests/a", "log/a.log", "b.log"];
  writeFiles("blog", Object.fromEntries(paths.map((path) => [path, ""])));
  const exclude = [".*", "./tests/", "*.log", "!b.log"];
  const { releases } = await read("blog", NOTHING_DEPLOYED, { exclude, dependencies: "package.json" });
  const listed = releases["app"]!.files.replaceAll(/^\w{12} /gm, "")
    .trim()
    .split("\n");
  assert.deepEqual(listed.sort(), ["(build settings)", "b.log", "lib/tests/a", "log/", "package.json"]);
  zip("blog.zip", [["a", FILE, ""]]);
  assert.match((await read("blog.zip", NOTHING_DEPLOYED, { exclude })).problems[0]!.cause, /only to a folder/);
});

test("a git-ignored file blocks only a new release, and including it keeps the release's name", async () => {
  writeFiles("copy", { "index.php": "", "dump.sql": "", ".gitignore": "*.sql" });
  const deployed = (await read("copy")).releases;
  execFileSync("git", ["init", "-q", join(folder, "copy")]);
  assert.match((await read("copy")).problems[0]!.hint, /\n +exclude: \["\/dump\.sql"\]$/);
  const unchanged = await read("copy", { ...NOTHING_DEPLOYED, releases: deployed });
  assert.deepEqual([unchanged.problems.length, unchanged.warnings.length], [0, 1]);
  const included = await read("copy", NOTHING_DEPLOYED, { include: ["*.sql"] });
  assert.deepEqual([included.problems, included.releases["app"]!.path], [[], deployed["app"]!.path]);
});

test("an unchanged archive is uploaded again if `build` or its file name gives the release a new name", async () => {
  for (const name of ["v1.zip", "v2.zip"]) zip(name, [["a", FILE, ""]]);
  const triggers = async (name: string, build: string) =>
    listReleaseNameInputs((await read(name, NOTHING_DEPLOYED, { build })).releases["app"]!);
  const first = await triggers("v1.zip", "make");
  assert.notDeepEqual(await triggers("v1.zip", "make all"), first);
  assert.notDeepEqual(await triggers("v2.zip", "make"), first);
});

test("a group's own database gives the release a new name, so that it is migrated there", async () => {
  zip("site.zip", [["a", FILE, ""]]);
  const names: string[] = [];
  for (const database of [undefined, "app", "none", "blog", "shop"])
    names.push((await read("site.zip", NOTHING_DEPLOYED, { database })).releases["app"]!.path);
  assert.deepEqual(
    names.map((name, _, all) => all.indexOf(name)),
    [0, 0, 0, 3, 4],
  );
});

test("a release with files of a Pulumi project is refused, unless they are excluded or already deployed", async () => {
  const project = [
    "Pulumi.yaml",
    "Pulumi.acme.yaml",
    "clouds.yaml",
    "acme-openrc.sh",
    "state/.pulumi/stacks/acme.json",
  ];
  const paths = [
    "index.php",
    "config/clouds.yaml",
    "node_modules/a/Pulumi.yaml",
    ...project.map((each) => `ops/${each}`),
  ];
  writeFiles("mixed", Object.fromEntries(paths.map((path) => [path, ""])));
  execFileSync("tar", ["-cf", join(folder, "mixed.tar"), "-C", join(folder, "mixed"), "."]);
  const listRefused = async (release: string, keys = {}): Promise<string | undefined> =>
    (await read(release, NOTHING_DEPLOYED, keys)).problems[0]?.cause.split(": ")[1];
  const others = "ops/acme-openrc.sh, ops/clouds.yaml, ops/state/.pulumi/";
  for (const release of ["mixed", "mixed.tar"])
    assert.equal(await listRefused(release), `ops/Pulumi.acme.yaml, ops/Pulumi.yaml, ${others}`);
  assert.equal(await listRefused("mixed", { exclude: ["Pulumi*"] }), others);
  assert.equal(await listRefused("mixed", { exclude: ["/ops"] }), undefined);

  const { problems, warnings } = await read("mixed", { ...NOTHING_DEPLOYED, releases: (await read("mixed")).releases });
  assert.deepEqual([problems.length, warnings.length], [0, 1]);
});

test("the preview names an image's digest, and an unreachable registry blocks only a new reference", async () => {
  const digest = `sha256:${"a".repeat(64)}`;
  const pinned = (await read(`ghcr.io/acme/shop@${digest}`, NOTHING_DEPLOYED, { runtime: "container" })).releases;
  assert.match(
    describeReleaseChanges(pinned, {})[0]!,
    /^app: deploys releases\/shop-\w+ \(ghcr.io\/acme\/shop@sha256:a{64}\)$/,
  );

  const from = "127.0.0.1:1/acme/shop:1.2";
  const spec = specOf(dualStack({ appServers: { app: { runtime: "container", release: from } } }));
  const resolve = (releases = {}) =>
    readReleases(spec, createPlan(spec), folder, { ...NOTHING_DEPLOYED, releases }, {});
  assert.match((await resolve()).problems[0]!.cause, /^cannot be resolved: cannot reach 127\.0\.0\.1:1/);
  const kept = await resolve({ app: { from, path: "releases/shop-1", files: "" } });
  assert.deepEqual([kept.problems, kept.releases["app"]!.path], [[], "releases/shop-1"]);
  assert.match(kept.warnings[0]!.cause, /so the servers keep releases\/shop-1/);
});

test("with several servers, a new release must share its upload folder or declare it disposable", async () => {
  writeFiles("laravel", { artisan: "", "vendor/a/b/wp-includes/version.php": "" });
  const listCauses = async (keys: object, deployed = NOTHING_DEPLOYED): Promise<string[]> =>
    (await read("laravel", deployed, keys)).problems.map(({ cause }) => cause);
  assert.deepEqual(await listCauses({ writable: ["storage"] }), [
    "keeps uploads in storage/app (Laravel), which the group's servers don't share",
  ]);
  assert.deepEqual(await listCauses({ disposable: ["./storage/"] }), []);
  assert.deepEqual(await listCauses({ perDatacenter: { dc1: 1 } }), []);
  assert.deepEqual(await listCauses({}, { ...NOTHING_DEPLOYED, releases: (await read("laravel")).releases }), []);
});
