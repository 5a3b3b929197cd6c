import { REGISTRY_PASSWORD_VARIABLE } from "../container/container.ts";
import {
  IMAGE_FORMATS_DESCRIPTION,
  isExplicitPath,
  isImageArchive,
  looksLikeImageReference,
  parseImageReference,
} from "../container/imageReference.ts";
import { RUNTIMES } from "../runtimes.ts";
import { quote } from "../../../config/schema/messages.ts";
import type { Group, GroupProblem } from "./appGroup.ts";

const KEYS_OF_A_DOCKERFILE = ["build", "exclude", "include", "packages"] as const;

/** Validates the keys of an application group that concern container images. */
export function* checkImageKeys(group: Group): Generator<GroupProblem> {
  const { image, release, registry, secrets = {} } = group;
  if (image !== undefined && looksLikeImageReference(image))
    yield {
      key: ["image"],
      cause: `names the servers' operating system image, but ${quote(image)} is a container image`,
      hint: `write \`runtime: container\` and \`release: ${image}\` instead (see docs/containers.md)`,
    };
  if (!RUNTIMES[group.runtime ?? ""]?.runsImages) {
    if (release !== undefined && release.includes(":") && looksLikeImageReference(release))
      yield { key: ["release"], cause: "is a container image", hint: "set `runtime: container`" };
    return;
  }
  for (const key of KEYS_OF_A_DOCKERFILE)
    if (group[key] !== undefined)
      yield { key: [key], cause: "has no effect on an image", hint: "remove it, and change the Dockerfile instead" };
  const reference = release === undefined ? undefined : parseImageReference(release);
  if (release !== undefined && !reference && !isImageArchive(release) && !isExplicitPath(release))
    yield { key: ["release"], cause: `${quote(release)} is not an image`, hint: `give ${IMAGE_FORMATS_DESCRIPTION}` };
  if (reference && registry?.host !== undefined && registry.host !== reference.host)
    yield {
      key: ["registry", "host"],
      cause: `differs from ${reference.host}, the registry of \`release\`, so the login would not be used`,
      hint: `write \`${reference.host}\`, or remove \`registry\``,
    };
  const hasPassword = Object.hasOwn(secrets, REGISTRY_PASSWORD_VARIABLE);
  if (registry && !hasPassword)
    yield {
      key: ["registry"],
      cause: "has no password",
      hint: `add ${REGISTRY_PASSWORD_VARIABLE} to the group's \`secrets\`, with \`pulumi config set --secret --path\``,
    };
  if (!registry && hasPassword)
    yield {
      key: ["secrets", REGISTRY_PASSWORD_VARIABLE],
      cause: "is the password of `registry`, which is not set",
      hint: "add `registry: { host: ghcr.io, user: NAME }` to the group, or remove this secret",
    };
}
