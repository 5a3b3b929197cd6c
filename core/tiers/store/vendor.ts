import type { z } from "zod";
import type { KeyEffect } from "../../base/effect";
import { matching } from "../../base/fields";
import { type ConfigFile, file, VERSIONS_FILE } from "../../base/file";

/** Where a store's package comes from that Debian does not have. */
export interface Vendor {
  /** The one that is taken from there, in the version that the stack file names. */
  package: string;
  /** The repository, and its suite; the component is `main`. */
  url: string;
  suite: string;
  /** Those that it has, and that can run beside each other. */
  versions: { pattern: RegExp; words: string; example: string };
  /** Where the vendor publishes the key that signs it. */
  keyAt: string;
  /** Whether data that a version has opened are lost to older ones. */
  oneWay: boolean;
}

const PUBLIC_KEY =
  /^\s*-----BEGIN PGP PUBLIC KEY BLOCK-----\r?\n(?:[ -,.-~][ -~]*\r?\n|\r?\n)+-----END PGP PUBLIC KEY BLOCK-----\s*$/;

/** Keys of the stack file, for {@link Store.keys}. */
export function vendorKeys({ url, versions, keyAt }: Vendor) {
  return {
    version: matching(versions.pattern, versions.words, versions.example),
    // A password in it would stand in every preview.
    repository: matching(
      /^https?:\/\/[\w.~:/[\]%+-]+$/,
      "the URL of an apt repository, without a user or a password",
      url,
    ).default(url),
    repositoryKey: matching(
      PUBLIC_KEY,
      `the text of the public OpenPGP key that signs the repository (${keyAt})`,
      "-----BEGIN PGP PUBLIC KEY BLOCK----- …",
    ),
  };
}

type VendorKeys = ReturnType<typeof vendorKeys>;
export type VendorSettings = z.output<z.ZodObject<VendorKeys>>;

export function vendorEffects({ oneWay }: Vendor): Record<keyof VendorKeys, KeyEffect> {
  return {
    version: {
      effect: "restart",
      words: `one server after the other, each when it has fetched the package and the others serve${oneWay ? ". A lower one is refused" : ""}`,
    },
    repository: { effect: "reload", words: "a server that can't read it refuses it" },
    repositoryKey: { effect: "reload", words: "the same" },
  };
}

export function versionFile(vendor: Vendor, { version }: VendorSettings): ConfigFile {
  return file(VERSIONS_FILE, `${vendor.package} ${version}\n`);
}

/** sources.list(5). The key counts for this repository alone; it may stand in the file from Debian 12 on. */
export function sourcesFile({ suite }: Vendor, { repository, repositoryKey }: VendorSettings): ConfigFile {
  const key = repositoryKey
    .trim()
    .split("\n")
    .map((line) => ` ${line.trim() || "."}\n`);
  return file(
    "/etc/apt/sources.list.d/ha-cluster.sources",
    `Types: deb\nURIs: ${repository}\nSuites: ${suite}\nComponents: main\nSigned-By:\n${key.join("")}`,
  );
}
