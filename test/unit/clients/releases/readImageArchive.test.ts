import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { createSync } from "tar";
import { readImageArchive } from "../../../../clients/releases/readImageArchive.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

type Files = Record<string, string | Buffer | { link: string }>;
let count = 0;

function writeArchive(files: Files): string {
  const cwd = join(folder.path, String(++count));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    if (typeof content === "object" && "link" in content) symlinkSync(content.link, join(cwd, name));
    else writeFileSync(join(cwd, name), content);
  }
  createSync({ file: `${cwd}.tgz`, cwd, gzip: true }, ["."]);
  return `${cwd}.tgz`;
}

const configFor = (architecture: string, os = "linux", more = ""): string => JSON.stringify({ os, architecture, more });

/** Adds a blob to an OCI layout, and returns its descriptor. */
function addBlob(files: Files, content: string | Buffer | object): { digest: string } {
  const data = typeof content === "string" || Buffer.isBuffer(content) ? content : JSON.stringify(content);
  files[`blobs/sha256/${hash("sha256", data)}`] = data;
  return { digest: `sha256:${hash("sha256", data)}` };
}

test("an archive of an older Docker becomes an OCI layout, without the omitted layers", async () => {
  const compressed = gzipSync("top");
  const archive = await readImageArchive(
    writeArchive({
      "manifest.json": JSON.stringify([{ Config: "c.json", Layers: ["a/layer.tar", "b/layer.tar", "c/layer.tar"] }]),
      "c.json": configFor("amd64"),
      "a/layer.tar": "base",
      "b/layer.tar": { link: "../a/layer.tar" },
      "c/layer.tar": compressed,
    }),
  );
  assert.deepEqual(archive.ids, [`sha256:${hash("sha256", configFor("amd64"))}`]);
  await archive.writeRelease(join(folder.path, "release"), [hash("sha256", "base")]);
  const blobs = join(folder.path, "release/.image/blobs/sha256");
  const contents = readdirSync(blobs).map((name) => [name, readFileSync(join(blobs, name))] as const);
  for (const [name, content] of contents) assert.equal(hash("sha256", content), name);
  assert.equal(contents.length, 3, "the manifest, the configuration and the top layer");
  const manifest = contents.find(([, content]) => content.includes("layers"))![1].toString();
  assert.deepEqual(
    (JSON.parse(manifest) as { layers: Record<string, string>[] }).layers.map(({ mediaType, digest }) => [
      mediaType!.split(".").at(-1),
      digest,
    ]),
    [
      ["tar", `sha256:${hash("sha256", "base")}`],
      ["tar", `sha256:${hash("sha256", "base")}`],
      ["tar+gzip", `sha256:${hash("sha256", compressed)}`],
    ],
  );
});

test("a nested index keeps its saved platforms, but no attestations", async () => {
  const files: Files = {};
  const configs = [configFor("amd64"), configFor("arm64"), configFor("unknown", "unknown")];
  const manifests = configs.map((each) =>
    addBlob(files, { config: addBlob(files, each), layers: [addBlob(files, "a")] }),
  );
  const index = addBlob(files, { manifests: [...manifests, addBlob({}, "a platform that was not saved")] });
  const { ids } = await readImageArchive(
    writeArchive({ ...files, "index.json": JSON.stringify({ manifests: [index] }) }),
  );
  assert.deepEqual(
    ids,
    configs.slice(0, 2).map((each) => `sha256:${hash("sha256", each)}`),
  );
});

/** Writes an OCI archive whose index lists what `describe` returns. */
function writeOciArchive(describe: (add: (content: string | Buffer | object) => object) => object[]): string {
  const files: Files = {};
  const manifests = describe((content) => addBlob(files, content));
  return writeArchive({ ...files, "index.json": JSON.stringify({ manifests }) });
}

test("attestations, signatures and platforms without layers are skipped, and a large configuration is read", async () => {
  const config = configFor("amd64", "linux", "x".repeat(2 ** 21));
  const archive = writeOciArchive((add) => [
    add({ config: { ...add("{}"), mediaType: "application/vnd.oci.empty.v1+json" }, layers: [add("{ }")] }),
    add({ config: { ...add("no JSON"), mediaType: "application/vnd.example" } }),
    add({ config: add(configFor("", "")), layers: [add("a signature")] }),
    add({ config: add(configFor("arm64")), layers: [addBlob({}, "not saved")] }),
    add({ config: add(config), layers: [add("a")] }),
  ]);
  assert.deepEqual((await readImageArchive(archive)).ids, [`sha256:${hash("sha256", config)}`]);
});

test("of a gzip and a zstd variant, the gzip one is deployed, but two tags are two images", async () => {
  const [gzip, zstd] = [gzipSync("layer"), zstdCompressSync("layer")];
  const write = (layers: Buffer[], tags = ["shop", "shop"]): string =>
    writeOciArchive((add) =>
      layers.map((layer, index) => ({
        ...add({ config: add(configFor("amd64", "linux", String(index))), layers: [add(layer)] }),
        annotations: { "org.opencontainers.image.ref.name": tags[index] },
      })),
    );
  for (const layers of [
    [gzip, zstd],
    [zstd, gzip],
  ])
    assert.equal((await readImageArchive(write(layers))).blobs.at(-1)!.sha256, hash("sha256", gzip));
  await assert.rejects(readImageArchive(write([gzip, zstd], ["shop", "blog"])), /several images/);
});

test("an index that is listed many times is read once, and deep nesting is refused", async () => {
  const nest = (depth: number): string =>
    writeOciArchive((add) => {
      let top = add({ config: add(configFor("amd64")), layers: [add("a")] });
      for (let level = 0; level < depth; level++) top = add({ manifests: Array.from({ length: 100 }, () => top) });
      return [top];
    });
  assert.equal((await readImageArchive(nest(6))).ids.length, 1);
  await assert.rejects(readImageArchive(nest(40)), /nested/);
});

test("an archive that is not exactly one image is refused", async () => {
  const listing = (...configs: string[]): string =>
    JSON.stringify(configs.map((Config) => ({ Config, Layers: ["l"] })));
  const [a, b] = [configFor("amd64"), configFor("amd64", "linux", "other")];
  const cases: [Files, RegExp][] = [
    [{ "bin/sh": "" }, /not with `docker export`/],
    [{ "manifest.json": "{" }, /invalid manifest/],
    [{ "manifest.json": listing("a"), a }, /lacks l\./],
    [{ "manifest.json": listing("a", "b"), a, b, l: "" }, /several images for linux\/amd64/],
  ];
  for (const [files, message] of cases) await assert.rejects(readImageArchive(writeArchive(files)), message);
});
