import { hash, randomUUID } from "node:crypto";
import { basename, join } from "node:path";
import { exec, type ExecOptions, requireSuccess } from "../process/exec.ts";
import { createPrivateFolder } from "../process/privateFolder.ts";
import type { BuildContext } from "./buildContext.ts";

const BUILDERS = ["docker", "podman", "buildah"] as const;
const CHECK_TIMEOUT_MS = 30_000;
const BUILD_TIMEOUT_MS = 3600_000;

export const BUILDER_HINT = "install and start Docker, Podman or buildah";

/**
 * Returns the first builder that works. Docker's client is often installed without a running engine.
 *
 * @throws an error whose message continues a sentence about the folder
 */
export async function findImageBuilder(): Promise<(typeof BUILDERS)[number]> {
  const reasons: string[] = [];
  for (const builder of BUILDERS) {
    const result = await exec(builder, ["info"], { timeout: CHECK_TIMEOUT_MS }).catch(() => undefined);
    if (result?.code === 0) return builder;
    const [error = ""] = result?.stderr.split("\n").filter((line) => !/^(WARN|\s*$)/.test(line)) ?? [];
    reasons.push(result ? `\`${builder} info\` fails (${error.trim()})` : `${builder} is not installed`);
  }
  throw new Error(`cannot be built on this machine: ${reasons.join(", ")}`);
}

/**
 * Builds an image on this machine, and returns the path of its archive.
 *
 * @param architecture as `dpkg --print-architecture` prints it
 */
export async function buildImage(
  { folder, dockerfile }: BuildContext,
  architecture: string,
  echo?: ExecOptions["echo"],
): Promise<string> {
  const builder = await findImageBuilder();
  const archive = join(createPrivateFolder("image"), "image.tar");
  // The lasting tag keeps the layers for the next build. Only the temporary one is certain to name this build's result.
  const repository = `localhost/ha-cluster/${hash("sha256", folder).slice(0, 12)}`;
  const [lasting, temporary] = [`${repository}:${architecture}`, `${repository}:${randomUUID()}`];
  // These make Podman and buildah follow SHELL instructions and cache layers, as Docker does.
  const env = { BUILDAH_FORMAT: "docker", BUILDAH_LAYERS: "true", ...process.env };
  const options = { env, cwd: folder, timeout: BUILD_TIMEOUT_MS, gracefulShutdownMessage: `${builder} to stop` };
  const platform = `linux/${architecture}`;
  const build = ["build", "--platform", platform, "--file", dockerfile, "--tag", lasting, "--tag", temporary, "."];
  const result = await exec(builder, build, { ...options, ...(echo && { echo }) });
  requireSuccess(`cannot be built for ${platform}. In ${basename(folder)}, \`${builder} build\``, result);
  const save =
    builder === "buildah" ? ["push", temporary, `docker-archive:${archive}`] : ["save", "--output", archive, temporary];
  const saved = await exec(builder, save, options);
  await exec(builder, ["rmi", temporary], { env });
  requireSuccess(`was built, but \`${builder} ${save[0]!}\``, saved);
  return archive;
}
