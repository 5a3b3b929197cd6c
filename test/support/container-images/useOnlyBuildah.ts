import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { installOnHostUnless } from "../../cloud/examples/downloads.ts";
import { temporaryFolder } from "../folder.ts";

/** Until the test ends, ha-cluster builds with buildah in a temporary storage, and cannot reach the host's Docker or Podman. */
export async function useOnlyBuildah(t: TestContext): Promise<void> {
  await execOrThrow("bash", ["-ec", installOnHostUnless("command -v buildah", "buildah")]);
  const { path, remove } = temporaryFolder();
  const { PATH = "" } = process.env;
  const buildah = `PATH='${PATH}' BUILDAH_ISOLATION=chroot exec buildah --storage-driver vfs --root ${path}/storage --runroot ${path}/run "$@"`;
  mkdirSync(join(path, "bin"));
  for (const [name, script] of Object.entries({ docker: "exit 1", podman: "exit 1", buildah }))
    writeFileSync(join(path, "bin", name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  process.env["PATH"] = `${path}/bin:${PATH}`;
  t.after(() => {
    process.env["PATH"] = PATH;
    remove();
  });
}
