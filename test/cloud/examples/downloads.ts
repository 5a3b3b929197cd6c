import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { findImage } from "../../machines/harness/image.ts";

/** The release that the examples are written for. */
export const EXAMPLES_RELEASE = "debian-13";

export const DOWNLOADS = join(process.env["HA_CLUSTER_CACHE"] ?? "/var/cache/ha-cluster", "applications");

/**
 * Runs a bash script in an empty folder, and returns that folder. The folder is cached, so callers must not change it.
 *
 * @param inputs files that the script receives as arguments. A change to them or to the script builds a new folder.
 */
export async function buildCachedFolder(name: string, script: string, inputs: readonly string[] = []): Promise<string> {
  const hash = createHash("sha256").update(script);
  for (const path of inputs) hash.update(readFileSync(path));
  const folder = join(DOWNLOADS, `${name}-${hash.digest("hex").slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  mkdirSync(DOWNLOADS, { recursive: true });
  const building = mkdtempSync(`${folder}.building-`);
  try {
    chmodSync(building, 0o755);
    const args = ["-euo", "pipefail", "-c", `umask 022\n${script}`, "bash", ...inputs];
    await execOrThrow("bash", args, { cwd: building, timeout: 1_200_000 });
    if (!existsSync(folder)) renameSync(building, folder);
  } finally {
    rmSync(building, { recursive: true, force: true });
  }
  return folder;
}

/** Returns shell code that installs a Debian package on the host, unless the command `check` succeeds. */
export function installOnHostUnless(check: string, debianPackage: string): string {
  const apt = "DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300";
  return `${check} || { ${apt} update; ${apt} install --no-install-recommends ${debianPackage}; }`;
}

/** Returns shell code after which `apt-get` downloads for this image instead of the host. It creates the folder apt. */
export function useAptOfImage(image: string): string {
  return `mkdir -p apt/{lists,archives}/partial
    export APT_CONFIG=$PWD/apt/config
    printf '%s "%s";\\n' quiet 2 APT::Sandbox::User root Acquire::Check-Valid-Until false Acquire::Languages none \\
      Dir::State "$PWD/apt" Dir::Cache "$PWD/apt" Dir::State::status "${image}/var/lib/dpkg/status" \\
      Dir::Etc::sourcelist "${image}/etc/apt/sources.list" Dir::Etc::sourceparts - Debug::NoLocking true >"$APT_CONFIG"
    apt-get update --error-on=any`;
}

/**
 * Returns an apt repository with these packages and the dependencies that the image lacks. The versions are those
 * of the image's Debian release, because mirrors drop a version when a security update replaces it.
 */
export function buildAptArchive(packages: readonly string[], image = findImage()): Promise<string> {
  return buildCachedFolder(
    "apt",
    `${installOnHostUnless("command -v dpkg-scanpackages", "dpkg-dev")}
    ${useAptOfImage(image)}
    apt-get install -qq --download-only --no-install-recommends ${packages.join(" ")}
    # apt writes the colon of an epoch as %3a, which an HTTP server would decode.
    for file in apt/archives/*.deb; do mv "$file" "$(basename "$file" | tr % _)"; done
    rm -r apt
    dpkg-scanpackages . >Packages`,
  );
}

/** Returns a Python package index for Debian 13, with one folder per project. The requirements files must pin every dependency. */
export function buildWheelIndex(requirementsFiles: readonly string[]): Promise<string> {
  return buildCachedFolder(
    "wheels",
    `${installOnHostUnless("python3 -m pip --version", "python3-pip")}
    # mysqlclient has no wheel for Linux. With these variables, pip reads its metadata without MariaDB's headers.
    export MYSQLCLIENT_CFLAGS=-I. MYSQLCLIENT_LDFLAGS=-L.
    for file; do python3 -m pip download --quiet --no-deps --python-version 3.13 --prefer-binary -r "$file"; done
    for wheel in *.*; do
      project=$(echo "\${wheel%%-*}" | tr A-Z a-z | tr _. -)
      mkdir -p "$project"
      mv "$wheel" "$project"
    done`,
    requirementsFiles,
  );
}
