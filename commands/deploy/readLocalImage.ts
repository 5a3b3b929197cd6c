import { statSync } from "node:fs";
import { dirname } from "node:path";
import { describeCheckout } from "../../clients/git.ts";
import { readImageArchive } from "../../clients/images/readImageArchive.ts";
import { writeReferenceRelease } from "../../clients/images/writeReferenceRelease.ts";
import { createPrivateFolder } from "../../clients/privateFolder.ts";
import {
  formatImageReference,
  IMAGE_FORMATS_DESCRIPTION,
  isImageArchive,
  parseImageReference,
} from "../../core/tiers/app/container/imageReference.ts";
import type { ConnectedServer } from "./connectToGroup.ts";
import { withDeploySessions } from "./deploySession.ts";
import type { LocalRelease } from "./readLocalRelease.ts";

/** Turns an image archive or reference into a release. A server resolves the tag, because it has the registry's login. */
export async function readLocalImage(source: string, server: ConnectedServer): Promise<LocalRelease> {
  const release = { folder: createPrivateFolder("release"), excludedPaths: [] };
  if (isImageArchive(source)) {
    const archive = await readImageArchive(source).catch((error: unknown) => {
      const { code, message } = error as NodeJS.ErrnoException;
      throw new Error(`Cannot deploy ${source}: ${code === undefined ? "it " : ""}${message}`, { cause: error });
    });
    await archive.writeRelease(release.folder);
    return { ...release, commit: await describeCheckout(dirname(source)) };
  }
  const reference = parseImageReference(source);
  if (!reference || statSync(source, { throwIfNoEntry: false }))
    throw new Error(`Cannot deploy ${source}, because the group runs images. Give ${IMAGE_FORMATS_DESCRIPTION}`);
  const digest =
    reference.digest ??
    (await withDeploySessions([server], ([session]) => session!.run(`resolve ${formatImageReference(reference)}`)));
  console.log(`${source} is ${digest}`);
  writeReferenceRelease(release.folder, formatImageReference({ ...reference, digest }));
  // The deployer's checkout need not be the image's source.
  return { ...release, commit: undefined };
}
