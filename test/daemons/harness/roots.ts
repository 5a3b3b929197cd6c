import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { findImage } from "../../machines/harness/image.ts";
import type { OsRelease } from "../../../core/hosts/hosts.ts";

/** The OS releases whose daemons the tests can run. Ubuntu is excluded, because Debian's mirrors do not carry it. */
export const TESTABLE_RELEASES = ["debian-11", "debian-12", "debian-13"] as const satisfies readonly OsRelease[];
export type TestableRelease = (typeof TESTABLE_RELEASES)[number];

export function isTestableRelease(release: OsRelease): release is TestableRelease {
  return TESTABLE_RELEASES.some((reader) => reader === release);
}

/** Returns each release's root file system, building it if needed. They are shared, so use them through an overlay. */
export async function prepareReleaseRoots(): Promise<Record<TestableRelease, string>> {
  const [bullseye, trixie] = await Promise.all([buildReleaseRoot("bullseye"), buildReleaseRoot("trixie")]);
  return { "debian-11": bullseye, "debian-12": findImage("debian-12"), "debian-13": trixie };
}

async function buildReleaseRoot(suite: string): Promise<string> {
  return (await execOrThrow(join(import.meta.dirname, "build.sh"), [suite], { timeout: 900_000 })).trim();
}
