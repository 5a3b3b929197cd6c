import { createHash, hash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { z } from "zod";
import { IMAGE_LAYOUT_FOLDER } from "../../core/tiers/app/container/imageReference.ts";
import { readTarEntries } from "./archives.ts";

/** A layer, configuration or manifest. */
export interface ImageBlob {
  sha256: string;
  size: number;
}

/** The images in an archive from `docker save` or an OCI archive: one for each platform. */
export interface ImageArchive {
  blobs: ImageBlob[];
  /** The digests of the images' configurations, which `docker images` shows as their IDs. */
  ids: string[];
  /** Writes the archive to a release's folder as an OCI layout, without the layers that have these checksums. */
  writeRelease: (folder: string, omitted?: readonly string[]) => Promise<void>;
}

interface ArchiveFile extends ImageBlob {
  /** The whole content of a small file, or else its first bytes. */
  head: Buffer;
}

type FindFile = (path: string) => ArchiveFile | undefined;
type Image = { config: ArchiveFile; layers: ArchiveFile[] };

const MAX_JSON_BYTES = 2 ** 20;
const OCI_TYPE = "application/vnd.oci.image";
const COMPRESSION_BY_MAGIC = { "1f8b": "+gzip", "28b52ffd": "+zstd" };

const descriptorSchema = z.object({ digest: z.string() });
const dockerManifestSchema = z.array(z.object({ Config: z.string(), Layers: z.array(z.string()) }));
const ociManifestSchema = z.union([
  z.object({ manifests: z.array(descriptorSchema) }),
  z.object({ config: descriptorSchema, layers: z.array(descriptorSchema) }),
]);
const configSchema = z.object({ os: z.string(), architecture: z.string(), variant: z.string().optional() });

/** @throws an error whose message continues a sentence about the file */
export async function readImageArchive(file: string): Promise<ImageArchive> {
  const files = await indexArchive(file);
  const images = listImages((path) => files.get(posix.normalize(path)));
  const manifests = images.map(({ config, layers }) =>
    toJsonFile({
      schemaVersion: 2,
      mediaType: `${OCI_TYPE}.manifest.v1+json`,
      config: describeBlob(config, "config.v1+json"),
      layers: layers.map((layer) => describeBlob(layer, `layer.v1.tar${detectCompression(layer)}`)),
    }),
  );
  const index = manifests.map((manifest, number) => ({
    ...describeBlob(manifest, "manifest.v1+json"),
    annotations: { "org.opencontainers.image.ref.name": `image-${number}` },
  }));
  const metadata = [...manifests, ...images.map(({ config }) => config)];
  const layers = [...new Map(images.flatMap((image) => image.layers).map((each) => [each.sha256, each])).values()];

  async function writeRelease(folder: string, omitted: readonly string[] = []): Promise<void> {
    const layout = join(folder, IMAGE_LAYOUT_FOLDER);
    const blobs = join(layout, "blobs", "sha256");
    mkdirSync(blobs, { recursive: true });
    writeFileSync(join(layout, "oci-layout"), JSON.stringify({ imageLayoutVersion: "1.0.0" }));
    writeFileSync(join(layout, "index.json"), JSON.stringify({ schemaVersion: 2, manifests: index }));
    for (const { sha256, head } of metadata) writeFileSync(join(blobs, sha256), head);
    const wanted = new Set(layers.map(({ sha256 }) => sha256).filter((sha256) => !omitted.includes(sha256)));
    for await (const entry of readTarEntries(file)) {
      const { sha256 = "" } = files.get(posix.normalize(entry.path)) ?? {};
      if (entry.type === "File" && wanted.delete(sha256)) await writeFile(join(blobs, sha256), entry.body);
    }
  }
  return { blobs: [...metadata, ...layers], ids: images.map(({ config }) => `sha256:${config.sha256}`), writeRelease };
}

async function indexArchive(file: string): Promise<Map<string, ArchiveFile>> {
  const files = new Map<string, ArchiveFile>();
  const links: [path: string, target: string][] = [];
  for await (const entry of readTarEntries(file)) {
    const { type, size, linkpath = "" } = entry;
    const path = posix.normalize(entry.path);
    // `docker save` links to a layer that occurs twice.
    if (linkpath !== "") links.push([path, posix.join(type === "Link" ? "." : posix.dirname(path), linkpath)]);
    if (type !== "File") continue;
    const [digest, chunks] = [createHash("sha256"), [] as Uint8Array[]];
    for await (const chunk of entry.body) {
      digest.update(chunk);
      if (size <= MAX_JSON_BYTES || chunks.length === 0) chunks.push(chunk);
    }
    files.set(path, { sha256: digest.digest("hex"), size, head: Buffer.concat(chunks) });
  }
  for (const [path, target] of links) if (files.has(target)) files.set(path, files.get(target)!);
  return files;
}

function listImages(find: FindFile): Image[] {
  const [docker, oci] = [find("manifest.json"), find("index.json")];
  if (!docker && !oci) throw new Error("is not an image. Create it with `docker save`, and not with `docker export`");
  const all = oci
    ? listOciImages(oci, find)
    : parseJsonFile(docker!, dockerManifestSchema).map(({ Config, Layers }) => requireImage(Config, Layers, find));
  const byPlatform = new Map<string, Image>();
  for (const image of all) {
    const { os, architecture, variant = "" } = parseJsonFile(image.config, configSchema);
    const platform = `${os}/${architecture}/${variant}`;
    // BuildKit stores attestations as images of this platform.
    if (os === "unknown") continue;
    if ((byPlatform.get(platform) ?? image).config.sha256 !== image.config.sha256)
      throw new Error(`contains several images for ${os}/${architecture}. Save only one tag`);
    byPlatform.set(platform, image);
  }
  if (byPlatform.size === 0) throw new Error("contains no image");
  return [...byPlatform.values()];
}

function listOciImages(file: ArchiveFile, find: FindFile): Image[] {
  const manifest = parseJsonFile(file, ociManifestSchema);
  const toPath = ({ digest }: { digest: string }): string => `blobs/${digest.replace(":", "/")}`;
  if ("config" in manifest) return [requireImage(toPath(manifest.config), manifest.layers.map(toPath), find)];
  // An index also lists the platforms that were not saved.
  return manifest.manifests.flatMap((each) => find(toPath(each)) ?? []).flatMap((each) => listOciImages(each, find));
}

function requireImage(config: string, layers: string[], find: FindFile): Image {
  const missing = [config, ...layers].find((path) => !find(path));
  if (missing !== undefined) throw new Error(`is incomplete, because it lacks ${missing}. Save the image again`);
  return { config: find(config)!, layers: layers.map((path) => find(path)!) };
}

function parseJsonFile<T>({ head }: ArchiveFile, schema: z.ZodType<T>): T {
  try {
    return schema.parse(JSON.parse(head.toString()));
  } catch (error) {
    throw new Error("is not an image, because it has an invalid manifest or configuration", { cause: error });
  }
}

function toJsonFile(value: object): ArchiveFile {
  const head = Buffer.from(JSON.stringify(value));
  return { head, size: head.length, sha256: hash("sha256", head) };
}

function describeBlob({ sha256, size }: ImageBlob, type: string): object {
  return { mediaType: `${OCI_TYPE}.${type}`, digest: `sha256:${sha256}`, size };
}

function detectCompression({ head }: ArchiveFile): string {
  return (
    Object.entries(COMPRESSION_BY_MAGIC).find(([magic]) => head.toString("hex", 0, 4).startsWith(magic))?.[1] ?? ""
  );
}
