/** The folder of a release that holds its image: an OCI layout, or the file `reference`; see unpack-image.sh. */
export const IMAGE_LAYOUT_FOLDER = ".image";

export const DEFAULT_REGISTRY = "docker.io";

export const IMAGE_FORMATS_DESCRIPTION =
  "an image in a registry, such as ghcr.io/acme/shop:1.2, an archive from `docker save` (.tar, .tar.gz, .tgz), or a folder with a Dockerfile, such as ./shop";

export interface ImageReference {
  host: string;
  repository: string;
  tag: string;
  digest?: string;
}

const REFERENCE = new RegExp(
  "^(?:(?<host>(?:[a-z0-9-]+(?:\\.[a-z0-9-]+)+|localhost)(?::\\d+)?|[a-z0-9-]+:\\d+)/)?" +
    "(?<name>[a-z0-9][a-z0-9._-]*(?:/[a-z0-9][a-z0-9._-]*)*)" +
    "(?::(?<tag>\\w[\\w.-]{0,127}))?(?:@(?<digest>sha256:[0-9a-f]{64}))?$",
);

export function isImageArchive(release: string): boolean {
  return /^(?!.*\/[^/]*:[^/]*$).*\.(tar|tar\.gz|tgz)$/i.test(release);
}

/** Whether a release is written as a path. Without the `./`, a folder's name would also be a valid reference. */
export function isExplicitPath(release: string): boolean {
  return /^(\/|\.\.?(\/|$))/.test(release);
}

/** Parses a reference with Docker's defaults. Returns undefined if the text is not one. */
export function parseImageReference(text: string): ImageReference | undefined {
  const { host = DEFAULT_REGISTRY, name, tag = "latest", digest } = REFERENCE.exec(text)?.groups ?? {};
  if (name === undefined || isImageArchive(text)) return undefined;
  const repository = host === DEFAULT_REGISTRY && !name.includes("/") ? `library/${name}` : name;
  return { host, repository, tag, ...(digest !== undefined && { digest }) };
}

export function formatImageReference({ host, repository, tag, digest }: ImageReference): string {
  return `${host}/${repository}${digest === undefined ? `:${tag}` : `@${digest}`}`;
}

/** Whether a text can hardly be anything but an image in a registry, unlike `debian:12` or `build/shop`. */
export function looksLikeImageReference(text: string): boolean {
  const { host, tag, digest } = REFERENCE.exec(text)?.groups ?? {};
  return !isImageArchive(text) && (digest !== undefined || (text.includes("/") && (host ?? tag) !== undefined));
}
