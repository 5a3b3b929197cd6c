import type { z } from "zod";
import { docs, patternStringSchema } from "../../base/fields.ts";
import { type ConfigFile, file, PINNED_PACKAGES_PATH } from "../../base/file.ts";

/** The vendor's apt repository, for a store that Debian does not package. */
export interface VendorRepository {
  /** The package to install from the vendor's apt repository, in the version that the stack file specifies. */
  package: string;
  /** The URL of the apt repository, where `MAJOR` stands for the major version. Its component is always `main`. */
  url: string;
  suite: string;
  /** The supported versions, which can run together in one cluster. `limits` lists them for the reference. */
  versions: { pattern: RegExp; description: string; limits: string; example: string };
  /** The version of a new store. If absent, the stack file must name one. */
  defaultVersion?: string;
  /** The URL of the repository's signing key. */
  keyUrl: string;
  /** Whether a downgrade is impossible, because older versions cannot read data that a newer one has opened. */
  forbidsDowngrade: boolean;
}

const PGP_PUBLIC_KEY_PATTERN =
  /^\s*-----BEGIN PGP PUBLIC KEY BLOCK-----\r?\n(?:[ -,.-~][ -~]*\r?\n|\r?\n)+-----END PGP PUBLIC KEY BLOCK-----\s*$/;

/**
 * Builds the schemas of a data store's `version`, `repository` and `repositoryKey` settings, for {@link Store.keys}.
 */
export function buildAptRepositorySchemaFields({
  package: packageName,
  url,
  suite,
  versions,
  defaultVersion,
  keyUrl,
  forbidsDowngrade,
}: VendorRepository) {
  const version = patternStringSchema(versions.pattern, versions.description, versions.example);
  return {
    // Not a schema default, because checkStoreVersions must know whether the stack file names the version.
    version: (defaultVersion === undefined ? version : version.optional()).register(docs, {
      description: `The version of the \`${packageName}\` package. \`ha-cluster patch\` does not change it`,
      ...(defaultVersion !== undefined && { default: `\`${defaultVersion}\` for a new store` }),
      limits: `${versions.limits}${forbidsDowngrade ? "; no downgrades" : ""}`,
      effect: "restart",
    }),
    // No credentials, because the URL is shown in every preview.
    repository: patternStringSchema(
      /^https?:\/\/[\w.~:/[\]%+-]+$/,
      "the URL of an apt repository, without a user or a password",
      resolveRepositoryUrl(url, versions.example),
    )
      .optional()
      .register(docs, {
        description: `The URL of the vendor's apt repository or a mirror (suite \`${suite}\`, component \`main\`)`,
        default: `\`${url}\``,
        limits: "no credentials in the URL",
        effect: "reload",
      }),
    repositoryKey: patternStringSchema(
      PGP_PUBLIC_KEY_PATTERN,
      `the text of the public OpenPGP key that signs the repository (${keyUrl})`,
      "-----BEGIN PGP PUBLIC KEY BLOCK----- …",
    ).register(docs, {
      description: "The public OpenPGP key that signs the repository",
      limits: "one ASCII-armored block",
      effect: "reload",
    }),
  };
}

export type VendorSettings = z.output<z.ZodObject<ReturnType<typeof buildAptRepositorySchemaFields>>>;

export function resolveVersion({ defaultVersion }: VendorRepository, { version }: VendorSettings): string {
  return version ?? defaultVersion!;
}

function resolveRepositoryUrl(url: string, version: string): string {
  return url.replace("MAJOR", version.split(".")[0]!);
}

export function renderPinnedVersionFile(vendor: VendorRepository, settings: VendorSettings): ConfigFile {
  return file(PINNED_PACKAGES_PATH, `${vendor.package} ${resolveVersion(vendor, settings)}\n`);
}

/** Renders the sources.list(5) entry. The key is trusted only for this repository; inline keys require Debian 12. */
export function renderAptSourcesFile(vendor: VendorRepository, settings: VendorSettings): ConfigFile {
  const repository = settings.repository ?? resolveRepositoryUrl(vendor.url, resolveVersion(vendor, settings));
  const key = settings.repositoryKey
    .trim()
    .split("\n")
    .map((line) => ` ${line.trim() || "."}\n`);
  return file(
    "/etc/apt/sources.list.d/ha-cluster.sources",
    `Types: deb\nURIs: ${repository}\nSuites: ${vendor.suite}\nComponents: main\nSigned-By:\n${key.join("")}`,
  );
}
