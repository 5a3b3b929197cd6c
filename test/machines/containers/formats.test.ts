import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { createSync } from "tar";
import { until } from "../../../clients/process/poll.ts";
import { useOnlyBuildah } from "../../support/container-images/useOnlyBuildah.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { findImage } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

const OCI = "application/vnd.oci.image";
const DOCKER_LAYER = "application/vnd.docker.image.rootfs.diff.tar.gzip";
const REGISTRY = "127.0.0.1:5000";
const COMMAND = ["/httpd", "-f", "-p", "3000", "-h", "/www"];

interface Descriptor {
  mediaType: string;
  digest: string;
  size: number;
}
type LayerFormat = [mediaType: string, compress: (tar: Buffer) => Buffer];

const GZIP: LayerFormat = [`${OCI}.layer.v1.tar+gzip`, gzipSync];
const ZSTD: LayerFormat = [`${OCI}.layer.v1.tar+zstd`, zstdCompressSync];

const folder = temporaryFolder();
const layout = join(folder.path, "layout");
const busybox = readFileSync(join(findImage("debian-13"), "bin/busybox"));
/** The blobs that have not been pushed, each after those that it refers to. */
const unpushed: Descriptor[] = [];
let site: Site;
let app: AppUnderTest;
let platform: { os: string; architecture: string };

before(async () => {
  site = Site.open();
  app = await AppUnderTest.boot(site, "container");
  app.stack = DEFAULT_HEALTH_CHECK;
  platform = { os: "linux", architecture: await app.machine.output("dpkg --print-architecture") };
  mkdirSync(join(layout, "blobs/sha256"), { recursive: true });
  await app.machine.mount(layout, "/layout");
  await app.machine.output(`set -e; cd /etc/docker/registry
    openssl req -x509 -nodes -days 2 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=registry \\
      -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt 2>/dev/null
    chmod 644 tls.key
    install -D -m 644 tls.crt /etc/containers/certs.d/${REGISTRY}/ca.crt
    echo '{ version: 0.1, storage: { filesystem: { rootdirectory: /var/lib/docker-registry } },
      http: { addr: "${REGISTRY}", tls: { certificate: '$PWD'/tls.crt, key: '$PWD'/tls.key } } }' >config.yml
    systemctl start docker-registry`);
  await until(
    "the registry",
    () => app.machine.run(`curl -fsk https://${REGISTRY}/v2/`),
    ({ code }) => code === 0,
  );
});
after(() => {
  site.close();
  folder.remove();
});

function writeFiles(name: string, files: Record<string, string | Buffer>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder.path, name, path)), { recursive: true });
    writeFileSync(join(folder.path, name, path), content, { mode: 0o755 });
  }
  return join(folder.path, name);
}

function packLayer(files: Record<string, string | Buffer>): Buffer {
  const file = join(folder.path, "layer.tar");
  createSync({ file, cwd: writeFiles("layer", files), portable: true, noMtime: true }, Object.keys(files));
  return readFileSync(file);
}

function addBlob(mediaType: string, content: Buffer | object): Descriptor {
  const data = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
  writeFileSync(join(layout, "blobs/sha256", hash("sha256", data)), data);
  unpushed.push({ mediaType, digest: `sha256:${hash("sha256", data)}`, size: data.length });
  return unpushed.at(-1)!;
}

function addManifest(kind: "manifest" | "index", fields: object): Descriptor {
  const mediaType = `${OCI}.${kind}.v1+json`;
  return addBlob(mediaType, { schemaVersion: 2, mediaType, ...fields });
}

/** Adds an image with a configuration of 2 MiB. It serves `page` only if its repeated layer is applied twice. */
function addImage(page: string, base: LayerFormat, others: LayerFormat): object {
  const [right, wrong] = [page, "overwritten"].map((text) => packLayer({ "www/index.html": text }));
  const tars = [packLayer({ httpd: busybox }), right!, wrong!, right!];
  const config = addBlob(`${OCI}.config.v1+json`, {
    ...platform,
    config: { Cmd: COMMAND, ExposedPorts: { "3000/tcp": {} }, Labels: { large: "x".repeat(2 ** 21) } },
    rootfs: { type: "layers", diff_ids: tars.map((tar) => `sha256:${hash("sha256", tar)}`) },
  });
  const layers = tars.map((tar, index) => {
    const [mediaType, compress] = index === 0 ? base : others;
    return addBlob(mediaType, compress(tar));
  });
  return { ...addManifest("manifest", { config, layers }), platform };
}

function addAttestation(): object {
  const [config, layer] = ["vnd.oci.empty.v1+json", "vnd.in-toto+json"].map((type) =>
    addBlob(`application/${type}`, {}),
  );
  const manifest = addManifest("manifest", { config, layers: [layer] });
  return { ...manifest, platform: { os: "unknown", architecture: "unknown" } };
}

/** Uploads the blobs as they are, which skopeo would not do, and returns the reference of the last. */
async function pushBlobs(): Promise<string> {
  const url = `https://${REGISTRY}/v2/shop`;
  const blobs = unpushed.splice(0);
  const requests = blobs.map(({ mediaType, digest }) => {
    const put = `curl -sSk --fail-with-body -X PUT --data-binary @/layout/blobs/${digest.replace(":", "/")}`;
    return /\.(manifest|index)\./.test(mediaType)
      ? `${put} -H 'Content-Type: ${mediaType}' ${url}/manifests/${digest}`
      : `${put} -H 'Content-Type: application/octet-stream' "$(curl -fsSk -X POST -w '%header{location}' ${url}/blobs/uploads/)&digest=${digest}"`;
  });
  await app.machine.output(`set -e\n${requests.join("\n")}`);
  return `${REGISTRY}/shop@${blobs.at(-1)!.digest}`;
}

async function assertServes(release: string, page: string): Promise<void> {
  assertDone(await app.deploy({ release }, {}));
  assert.equal(await app.request(), page);
}

test("an archive with an attestation, zstd layers and a large configuration runs", async () => {
  const index = addManifest("index", { manifests: [addAttestation(), addImage("archive", ZSTD, ZSTD)] });
  writeFileSync(join(layout, "index.json"), JSON.stringify({ schemaVersion: 2, manifests: [index] }));
  const file = join(folder.path, "shop.tar");
  createSync({ file, cwd: layout }, ["."]);
  await assertServes(file, "archive");
});

test("an image with kaniko's mixed media types is pulled", async () => {
  addImage("mixed", GZIP, [DOCKER_LAYER, gzipSync]);
  await assertServes(await pushBlobs(), "mixed");
});

test("an image with zstd layers is pulled through a nested index", async () => {
  const inner = addManifest("index", { manifests: [addAttestation(), addImage("nested", ZSTD, ZSTD)] });
  addManifest("index", { manifests: [inner] });
  await assertServes(await pushBlobs(), "nested");
});

test("a Docker manifest with OCI layers is refused with a way out", async () => {
  const mediaType = "application/vnd.docker.distribution.manifest.v2+json";
  const config = addBlob("application/vnd.docker.container.image.v1+json", platform);
  addBlob(mediaType, { schemaVersion: 2, mediaType, config, layers: [addBlob(GZIP[0], gzipSync(Buffer.alloc(1024)))] });
  const { code, text } = await app.deploy({ release: await pushBlobs() }, {});
  assert.equal(code, 1);
  assert.match(text, /docker save/);
});

test("of an index with gzip and zstd variants, the first is pulled", async () => {
  const zstd = { ...addImage("zstd", ZSTD, ZSTD), annotations: { "io.github.containers.compression.zstd": "true" } };
  addManifest("index", { manifests: [addImage("gzip", GZIP, GZIP), zstd] });
  await assertServes(await pushBlobs(), "gzip");
});

test("a folder with a Dockerfile is built and runs, and its next build reuses the uploaded layers", async (t) => {
  await useOnlyBuildah(t);
  const dockerfile = `FROM scratch\nCOPY httpd /httpd\nCOPY www /www\nEXPOSE 3000\nCMD ${JSON.stringify(COMMAND)}`;
  const files = { Dockerfile: dockerfile, httpd: busybox, ".dockerignore": "www/*.txt", "www/notes.txt": "private" };
  await assertServes(writeFiles("shop", { ...files, "www/index.html": "built" }), "built");
  assert.match(await app.request("/notes.txt", "-i"), /^HTTP\S+ 404/);
  const size = app.uploadedKib;
  await assertServes(writeFiles("shop", { "www/index.html": "rebuilt" }), "rebuilt");
  assert.ok(app.uploadedKib < size / 10, `${app.uploadedKib} of ${size} KiB`);
});
