import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { readNodeFiles } from "../../../core/scripts/readNodeFiles";
import { execOrThrow } from "../../../clients/exec";
import { LAB_SCRIPT } from "../../../clients/lab/lab";
import { RUNTIMES } from "../../../core/tiers/app/runtimes";

const FIRST = "debian-12";

/** What the tests' machines run. */
export const RELEASE = process.env["HA_CLUSTER_IMAGE"] === "debian-13" ? "debian-13" : FIRST;

/** Of the machines' image; all of these are in a finished one. */
const MARKS = [
  "usr/sbin/keepalived",
  "usr/sbin/haproxy",
  "usr/sbin/mariadbd",
  "usr/bin/gunicorn",
  "usr/bin/curl",
  "usr/bin/redis-cli",
  "usr/bin/patroni",
];

/** Root of the lab's newest image of that release; machines only ever see it through an overlay. */
export function findImage(release = FIRST): string {
  const cache = process.env["HA_CLUSTER_CACHE"] ?? "/var/cache/ha-cluster";
  const images = (existsSync(cache) ? readdirSync(cache) : [])
    .filter((name) => new RegExp(`^${release === FIRST ? "image" : release}-\\w+$`).test(name))
    .map((name) => join(cache, name))
    .filter((path) => MARKS.every((mark) => existsSync(join(path, mark))))
    .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  if (images[0] === undefined) {
    throw new Error(
      `no image of the lab's machines in ${cache}: build it first, with "npm run lab -- ${release === FIRST ? "up" : `image ${release}`}"`,
    );
  }
  return images[0];
}

/** Unless it is there. */
export async function buildImage(release: string): Promise<void> {
  await execOrThrow(LAB_SCRIPT, ["image", release], { timeout: 1_200_000 });
}

/** Root of a fresh host of {@link RELEASE}, whose archive has what load balancers and applications ask for. Minutes, the first time. */
export async function bareImage(): Promise<string> {
  const { scripts } = readNodeFiles();
  const asking = Object.keys(RUNTIMES).map((name) => `${scripts[`runtime-${name}.sh`]!}\n${name}_packages\n`);
  const packages = await execOrThrow("sh", ["-c", `app_driver() { echo "$1"; }\n${asking.join("")}`]);
  const words = [
    RELEASE === FIRST ? "bookworm" : "trixie",
    "apache2",
    "haproxy",
    "keepalived",
    ...packages.trim().split("\n"),
  ];
  return (await execOrThrow(join(__dirname, "bare.sh"), words, { timeout: 1_200_000 })).trim();
}
