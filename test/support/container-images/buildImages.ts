import { join } from "node:path";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildCachedFolder, installOnHostUnless } from "../../cloud/examples/downloads.ts";

/** Shell code after which `buildah` keeps its images in the working directory, until the script ends. */
const USE_PRIVATE_STORAGE = `${installOnHostUnless("command -v buildah", "buildah")}
  work=$PWD/work
  buildah() { command buildah --root "$work/storage" --runroot "$work/run" "$@"; }
  trap 'umount --lazy "$work/storage/overlay" 2>/dev/null || :; rm -rf --one-file-system "$work"' EXIT
  export BUILDAH_ISOLATION=chroot`;

const COPY_TINI = `
    ${installOnHostUnless("command -v tini-static", "tini")}
    cp /usr/bin/tini-static work/context/tini`;

const BASES = { apache: "web-servers", rails: "ruby", nextjs: "node" };

export type ExampleImage = keyof typeof BASES;

/** Returns an OCI layout with the images `debian`, `web-servers`, `ruby` and `node`. The first build takes minutes. */
async function buildBaseImages(): Promise<string> {
  const folder = await buildCachedFolder(
    "base-images",
    `${installOnHostUnless("command -v buildah", "buildah")}
    ${installOnHostUnless("command -v mmdebstrap", "mmdebstrap")}
    "$1" "$2"`,
    [join(import.meta.dirname, "bases.sh"), join(import.meta.dirname, "../vendor-packages/micromamba.sh")],
  );
  return join(folder, "images");
}

async function importBase(name: string): Promise<string> {
  return `buildah tag "$(buildah pull --quiet oci:${await buildBaseImages()}:${name})" localhost/${name}`;
}

/** Returns an OCI layout with the tags `v1`, `v2` and `broken`. The page / of the first two contains "release TAG". */
export async function buildExampleImages(name: ExampleImage): Promise<string> {
  const isNextjs = name === "nextjs";
  const example = join(ROOT, "docs/examples/nextjs");
  const folder = await buildCachedFolder(
    `${name}-images`,
    `${USE_PRIVATE_STORAGE}
    ${await importBase(BASES[name])}
    mkdir work/context
    ${isNextjs ? `cp -r "$(dirname "$2")/." work/context && npm install --prefix work/context --no-audit --no-fund` : ""}
    for tag in v1 v2 ${isNextjs ? "" : "broken"}; do buildah build --layers --build-arg RELEASE=$tag -f "$1" -t $tag work/context; done
    ${isNextjs ? `printf 'FROM localhost/v2\\nRUN echo Nonsense >server.js\\n' >work/broken && buildah build -f work/broken -t broken work/context` : ""}
    for tag in v1 v2 broken; do buildah push --quiet $tag oci:images:$tag; done`,
    [
      join(import.meta.dirname, name, "Dockerfile"),
      ...(isNextjs ? [join(example, "package.json"), join(example, "app/page.js")] : []),
    ],
  );
  return join(folder, "images");
}

export interface ArchiveOptions {
  format?: "docker-archive" | "oci-archive";
  base?: string;
  programs?: string[];
  /** Whether the context has a static `tini`. */
  hasTini?: boolean;
}

/**
 * Builds a Dockerfile whose context has the static `busybox` of the lab's servers, and returns the path of its archive.
 *
 * @param options.base a base image that the Dockerfile names as localhost/NAME
 * @param options.programs paths in the lab's Debian 13, which the context has in `programs/` with their libraries
 */
export async function buildImageArchive(
  dockerfile: string,
  busybox: string,
  { format = "docker-archive", base, programs = [], hasTini }: ArchiveOptions = {},
): Promise<string> {
  const copyPrograms = programs.map(
    (path) => `
    root=$(dirname "$(dirname "$1")")
    for file in ${path} $(chroot "$root" ldd ${path} | grep -o '/[^ ]*'); do
      chroot "$root" cat "$file" | install -D /dev/stdin "work/context/programs$file"
    done`,
  );
  const folder = await buildCachedFolder(
    "image",
    `${USE_PRIVATE_STORAGE}
    ${base === undefined ? "" : await importBase(base)}
    mkdir -p work/context && cp "$1" work/context/busybox${copyPrograms.join("")}${hasTini ? COPY_TINI : ""}
    cat >work/context/Dockerfile <<'END_OF_DOCKERFILE'\n${dockerfile}\nEND_OF_DOCKERFILE
    buildah build --layers --timestamp 0 -t shop work/context
    buildah push --quiet shop ${format}:shop.tar`,
    [busybox],
  );
  return join(folder, "shop.tar");
}
