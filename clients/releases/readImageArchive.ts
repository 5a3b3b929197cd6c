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
  /** The whole content of a JSON file, or else its first bytes. */
  head: Buffer;
}

type FindFile = (path: string) => ArchiveFile | undefined;

/** An image as a manifest names it. Its files may be missing. */
interface ListedImage {
  tag: string;
  configPath: string;
  layerPaths: string[];
}

interface Image {
  tag: string;
  platform: string;
  config: ArchiveFile;
  layers: ArchiveFile[];
}

const MAX_JSON_MIB = 16;
/** Tools write at most three levels. */
const MAX_INDEX_DEPTH = 8;
const OCI_TYPE = "application/vnd.oci.image";
const CONFIG_TYPES = [`${OCI_TYPE}.config.v1+json`, "application/vnd.docker.container.image.v1+json"];
const COMPRESSION_BY_MAGIC = { "1f8b": "+gzip", "28b52ffd": "+zstd" };

const descriptorSchema = z.object({
  digest: z.string(),
  mediaType: z.string().optional(),
  annotations: z.record(z.string(), z.string()).nullish(),
});
const dockerManifestSchema = z.array(
  z.object({ Config: z.string(), Layers: z.array(z.string()), RepoTags: z.array(z.string()).nullish() }),
);
const ociManifestSchema = z.object({
  manifests: z.array(descriptorSchema).nullish(),
  config: descriptorSchema.optional(),
  layers: z.array(descriptorSchema).nullish(),
});
const configSchema = z.object({ os: z.string(), architecture: z.string(), variant: z.string() }).partial();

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
    const isKept = (): boolean => size <= MAX_JSON_MIB * 2 ** 20 && mayBeJson(chunks[0]);
    for await (const chunk of entry.body) {
      digest.update(chunk);
      if (chunks.length === 0 || isKept()) chunks.push(chunk);
    }
    const head = Buffer.concat(chunks, isKept() ? size : Math.min(size, 4));
    files.set(path, { sha256: digest.digest("hex"), size, head });
  }
  for (const [path, target] of links) if (files.has(target)) files.set(path, files.get(target)!);
  return files;
}

function mayBeJson(start: Uint8Array | undefined): boolean {
  return /[\s[{]/.test(String.fromCharCode(start?.[0] ?? 0));
}

/** Returns one image for each Linux platform. */
function listImages(find: FindFile): Image[] {
  const [docker, oci] = [find("manifest.json"), find("index.json")];
  if (!docker && !oci) throw new Error("is not an image. Create it with `docker save`, and not with `docker export`");
  const listed = oci ? listOciImages(oci, find) : listDockerImages(docker!);
  const findMissing = ({ configPath, layerPaths }: ListedImage): string[] =>
    [configPath, ...layerPaths].filter((path) => !find(path));
  const configs = new Map<ArchiveFile, z.infer<typeof configSchema>>();
  // `docker save` includes the manifests of platforms whose layers were never pulled.
  const images = listed.flatMap((each): Image[] => {
    if (findMissing(each).length > 0) return [];
    const config = find(each.configPath)!;
    const { os, architecture, variant } = configs.getOrInsertComputed(config, () =>
      parseJsonFile(config, configSchema),
    );
    const platform = [os, architecture, variant].filter(Boolean).join("/");
    // Older attestations and signatures pose as images, whose system is "unknown" or empty.
    return os === "linux"
      ? [{ tag: each.tag, platform, config, layers: each.layerPaths.map((path) => find(path)!) }]
      : [];
  });
  if (images.length > 0) return [...Map.groupBy(images, ({ platform }) => platform).values()].map(chooseVariant);
  const [missing] = listed.flatMap(findMissing);
  throw new Error(
    missing === undefined
      ? "contains no image for Linux"
      : `is incomplete, because it lacks ${missing}. Save the image again`,
  );
}

/** Chooses among the images of one platform. If a tag has a zstd variant, the servers get the other one. */
function chooseVariant(images: readonly Image[]): Image {
  const usesZstd = ({ layers }: Image): boolean => layers.some((layer) => detectCompression(layer) === "+zstd");
  const [chosen, ...others] = [...Map.groupBy(images, ({ tag }) => tag).values()].flatMap((variants) =>
    variants.every(usesZstd) ? variants : variants.filter((each) => !usesZstd(each)),
  );
  if (others.some(({ config }) => config.sha256 !== chosen!.config.sha256))
    throw new Error(`contains several images for ${chosen!.platform}. Save only one tag`);
  return chosen!;
}

function listDockerImages(manifest: ArchiveFile): ListedImage[] {
  return parseJsonFile(manifest, dockerManifestSchema).map(({ Config, Layers, RepoTags }) => ({
    tag: RepoTags?.[0] ?? "",
    configPath: Config,
    layerPaths: Layers,
  }));
}

function listOciImages(index: ArchiveFile, find: FindFile): ListedImage[] {
  const toPath = ({ digest }: { digest: string }): string => `blobs/${digest.replace(":", "/")}`;
  const visited = new Set<ArchiveFile>();
  function visit(file: ArchiveFile | undefined, tag: string | undefined, depth: number): ListedImage[] {
    // An index also lists the platforms that were not saved.
    if (!file || visited.has(file)) return [];
    if (depth > MAX_INDEX_DEPTH)
      throw new Error(`has more than ${MAX_INDEX_DEPTH} levels of nested indexes. Save the image again`);
    visited.add(file);
    const { manifests, config, layers } = parseJsonFile(file, ociManifestSchema);
    if (!config)
      return (manifests ?? []).flatMap((each) =>
        visit(find(toPath(each)), tag ?? each.annotations?.["org.opencontainers.image.ref.name"], depth + 1),
      );
    // Attestations and other artifacts have a configuration of another type.
    if (config.mediaType !== undefined && !CONFIG_TYPES.includes(config.mediaType)) return [];
    return [{ tag: tag ?? "", configPath: toPath(config), layerPaths: (layers ?? []).map(toPath) }];
  }
  return visit(index, undefined, 0);
}

function parseJsonFile<T>({ head, size }: ArchiveFile, schema: z.ZodType<T>): T {
  if (size > MAX_JSON_MIB * 2 ** 20)
    throw new Error(`has a manifest or configuration of more than ${MAX_JSON_MIB} MiB. Give the image smaller labels`);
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

/** Goes by the content, because builders such as kaniko mislabel layers. */
function detectCompression({ head }: ArchiveFile): string {
  return (
    Object.entries(COMPRESSION_BY_MAGIC).find(([magic]) => head.toString("hex", 0, 4).startsWith(magic))?.[1] ?? ""
  );
}
