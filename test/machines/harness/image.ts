import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import { FOLDER_RUNTIMES } from "../../support/samples.ts";

const CHOSEN_RELEASE = (["debian-12", "debian-13"] as const).find((each) => each === process.env["HA_CLUSTER_IMAGE"]);

/** The operating system release of the test machines. */
export const OS_RELEASE = CHOSEN_RELEASE ?? "debian-13";

/** The release of the machines that stand in for existing hosts. */
export const HOST_RELEASE = CHOSEN_RELEASE ?? "debian-12";

export const POSTGRESQL_VERSION = OS_RELEASE === "debian-12" ? 15 : 17;

/** Returns the root directory of the lab's newest image of that release. Machines mount it through an overlay. */
export function findImage(release: string = OS_RELEASE): string {
  const cache = process.env["HA_CLUSTER_CACHE"] ?? "/var/cache/ha-cluster";
  const images = (existsSync(cache) ? readdirSync(cache) : [])
    .filter((name) => new RegExp(`^${release === "debian-12" ? "image" : release}-\\w+$`).test(name))
    .map((name) => join(cache, name))
    .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  if (images[0] === undefined) {
    throw new Error(
      `no image of the lab's machines in ${cache}: build it first, with "npm run lab -- ${release.endsWith("-bare") ? `image ${release}` : "up"}"`,
    );
  }
  return images[0];
}

/** Builds the image if it is not cached. */
export async function buildImage(release: string): Promise<void> {
  await execOrThrow(LAB_SCRIPT, ["image", release], { timeout: 1_200_000 });
}

/**
 * Returns the root directory of a minimal {@link HOST_RELEASE} host, with a local apt repository of the packages that
 * load balancers and applications need. The first build takes minutes.
 */
export async function bareImage(): Promise<string> {
  const { scripts } = readNodeFiles();
  const packageScripts = FOLDER_RUNTIMES.map((name) => `${scripts[`runtime-${name}.sh`]!}\n${name}_packages\n`);
  const packages = await execOrThrow("sh", ["-c", `app_database_driver() { echo "$1"; }\n${packageScripts.join("")}`]);
  const args = [
    HOST_RELEASE === "debian-12" ? "bookworm" : "trixie",
    "age",
    "curl",
    "zstd",
    "apache2",
    "haproxy",
    "nginx",
    "keepalived",
    ...packages.trim().split("\n"),
  ];
  return (await execOrThrow(join(import.meta.dirname, "bare.sh"), args, { timeout: 1_200_000 })).trim();
}
