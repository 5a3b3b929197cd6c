import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, afterEach, beforeEach, test } from "node:test";
import { createSync } from "tar";
import { readReleases, type DeployedReleases } from "../../../../clients/releases/readReleases.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { dualStack, specOf } from "../../../support/specs.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const NOTHING_DEPLOYED: DeployedReleases = { servers: [], releases: {}, uploadedReleases: {} };
const { PATH } = process.env;

beforeEach(() => {
  rmSync(folder.path, { recursive: true });
  write({ "shop/Dockerfile": "FROM scratch", calls: "" });
  process.env["PATH"] = join(folder.path, "bin");
});
afterEach(() => (process.env["PATH"] = PATH));

function write(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder.path, name)), { recursive: true });
    writeFileSync(join(folder.path, name), text, { mode: 0o755 });
  }
}

function read(release = "./shop", deployed = NOTHING_DEPLOYED) {
  const spec = specOf(dualStack({ appServers: { app: { runtime: "container", release } } }));
  return readReleases(spec, createPlan(spec), folder.path, deployed, {});
}

const readName = async (): Promise<string> => (await read()).releases["app"]!.path;
const readCalls = (): string[] => readFileSync(join(folder.path, "calls"), "utf8").split("\n").slice(0, -1);

/** Installs a stand-in with the command line of Docker and Podman. The machine tests use a real builder. */
function installBuilder(name: string, failingCommand = "none"): void {
  write({
    "image/manifest.json": JSON.stringify([{ Config: "config", Layers: [] }]),
    "image/config": JSON.stringify({ os: "linux", architecture: "arm64" }),
    [`bin/${name}`]: `#!/bin/sh
      echo "${name} $*" >>${folder.path}/calls
      [ "$1" != ${failingCommand} ] || { echo "no luck" >&2; exit 1; }
      [ "$1" != save ] || /bin/cp ${folder.path}/image.tar "$3"`,
  });
  createSync({ file: join(folder.path, "image.tar"), cwd: join(folder.path, "image") }, ["."]);
}

test("the release changes with the files that a build can read, and with no others", async () => {
  const patterns = [
    "\uFEFF# main.js",
    "/log/",
    " *.md ",
    "!README.md",
    "**/*.tmp",
    "cache",
    "!cache/*/keep",
    "v[0-9]?",
    "Dockerfile",
  ];
  write({ "shop/.dockerignore": patterns.join("\r\n"), "shop/lib/deep/a": "" });
  const ignored = ["log/a/b", "TODO.md", "a.tmp", "lib/deep/a.tmp", "cache/a/other", "v1x", ".git/HEAD"];
  const used = ["main.js", "lib/log/a", "lib/TODO.md", "README.md", "cache/a/keep", "cached", "vxx", "Dockerfile"];
  for (const path of [...ignored, ...used]) {
    const before = await readName();
    write({ [`shop/${path}`]: "changed" });
    assert.equal((await readName()) !== before, used.includes(path), path);
  }
});

test("reading builds nothing, and the first builder that works builds once for each architecture", async () => {
  installBuilder("docker", "info");
  installBuilder("podman");
  const { releases, problems } = await read();
  assert.deepEqual([problems, readCalls()], [[], ["docker info", "podman info"]]);
  const { buildArchive } = releases["app"]!;
  await Promise.all(["arm64", "arm64", "amd64"].map((architecture) => buildArchive!(architecture)));
  const builds = readCalls().flatMap((call) => /^(\w+) build --platform (\S+)/.exec(call)?.slice(1).join(" ") ?? []);
  assert.deepEqual(builds.sort(), ["podman linux/amd64", "podman linux/arm64"]);
});

test("a builder is needed only for a new release, and its failure is reported", async () => {
  const { releases, problems } = await read();
  assert.match(problems[0]!.cause, /docker.*podman.*buildah/);
  const unchanged = await read("./shop", { ...NOTHING_DEPLOYED, releases });
  assert.deepEqual([unchanged.problems, unchanged.warnings], [[], []]);
  installBuilder("docker", "build");
  await assert.rejects(releases["app"]!.buildArchive!("amd64"), /no luck/);
});

test("a folder is refused if it has no Dockerfile, exposes the stack file, or reads as a reference", async () => {
  installBuilder("docker");
  write({ "empty/a": "", "shop/Pulumi.acme.yaml": "" });
  assert.match((await read("./empty")).problems[0]!.cause, /Dockerfile/);
  assert.match((await read()).problems[0]!.cause, /Pulumi\.acme\.yaml/);
  write({ "shop/.dockerignore": "Pulumi.*" });
  assert.deepEqual((await read()).problems, []);
  assert.match((await read("shop")).problems[0]!.hint, /\.\/shop/);
});
