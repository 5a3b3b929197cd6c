import type { Release, ReleaseArchive } from "../core/tiers/app/release.ts";

/** A file, link or empty folder of an application release. */
export interface ReleaseEntry {
  path: string;
  /** The file's digest, or `-> TARGET` for a link. Empty for a folder. */
  fingerprint: string;
  bytes: number;
}

export interface ReleaseContents extends Pick<Release, "image"> {
  entries: ReleaseEntry[];
  archive: ReleaseArchive;
}
