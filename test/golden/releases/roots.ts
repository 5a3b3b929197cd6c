import { join } from "node:path";
import { execOrThrow } from "../../../clients/exec";
import { findImage } from "../../node/harness/image";
import type { OsRelease } from "../../../core/config/hosts";

/** The OS releases whose daemons the tests can run. Ubuntu is excluded, because Debian's mirrors do not carry it. */
export const READERS = ["debian-11", "debian-12", "debian-13"] as const satisfies readonly OsRelease[];
export type Reader = (typeof READERS)[number];

export function isReader(release: OsRelease): release is Reader {
  return READERS.some((reader) => reader === release);
}

/** Returns each release's root file system, building it if needed. They are shared, so use them through an overlay. */
export async function readerRoots(): Promise<Record<Reader, string>> {
  const [bullseye, trixie] = await Promise.all([build("bullseye"), build("trixie")]);
  return { "debian-11": bullseye, "debian-12": findImage(), "debian-13": trixie };
}

async function build(suite: string): Promise<string> {
  return (await execOrThrow(join(__dirname, "build.sh"), [suite], { timeout: 900_000 })).trim();
}
