import type * as command from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import { listReleaseNameInputs, type Release, type ReleaseArchive } from "../core/tiers/app/release.ts";
import type { Machine } from "./machines/machine.ts";
import {
  sudoPrefix,
  SSH_CONNECT_ATTEMPTS,
  copyToServer,
  REMOTE_RESOURCE_INPUT_NAMES,
  withTimeout,
  declareRemoteCommand,
} from "./remote.ts";
import { formatReleaseCommand } from "../core/state/commandText.ts";

export interface ReleaseUploadArgs {
  release: Release;
  /** Whether the server already has the application release. If so, even new SSH settings cause no upload. */
  isAlreadyUploaded: boolean;
  /** Whether the server is new, and a healthy server of its group has the release. */
  canCopyFromPeer: boolean;
}

/** Where the release archive is uploaded on a server, relative to the SSH user's home directory. */
const RELEASE_UPLOAD_PATH = ".ha-cluster-release";

interface ReleaseUploadSteps {
  /** The command that fails, before anything is copied, if the release would fill a disk. */
  checkDiskSpace: pulumi.Input<string>;
  /** Returns the remaining steps, given the output of that command. */
  planCopy: (output: pulumi.Output<string>) => {
    source: pulumi.Input<pulumi.asset.FileAsset>;
    unpack: pulumi.Input<string>;
  };
}

const PLACEHOLDER_SOURCE = new pulumi.asset.FileAsset(import.meta.filename);

/** No-op upload steps for a server that already has the application release. Pulumi ignores changes to them. */
const NO_OP_UPLOAD_STEPS: ReleaseUploadSteps = {
  checkDiskSpace: "true",
  planCopy: () => ({ source: PLACEHOLDER_SOURCE, unpack: "true" }),
};

/**
 * Uploads and unpacks an application release next to the running release. Installing the server's configuration
 * activates the new release later. The Pulumi state holds only the archive's hash.
 *
 * @returns undefined if the release is not on this machine; a new server then fetches it from another server of its
 * group
 */
export function uploadRelease(
  id: string,
  { release, isAlreadyUploaded, canCopyFromPeer }: ReleaseUploadArgs,
  machine: Machine,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource | undefined {
  const ignoreIfSupplied = (inputs: string[]): pulumi.CustomResourceOptions =>
    isAlreadyUploaded ? { ignoreChanges: inputs } : {};
  const run = (name: string, script: pulumi.Input<string>, after: pulumi.CustomResourceOptions) =>
    declareRemoteCommand(name, { script, attempts: SSH_CONNECT_ATTEMPTS.booting }, machine, {
      ...opts,
      ...after,
      ...ignoreIfSupplied(REMOTE_RESOURCE_INPUT_NAMES.command),
    });
  const sudo = sudoPrefix(machine.ssh);
  const query = release.buildArchive && run(`${id}-release-architecture`, "dpkg --print-architecture", {});
  const planSteps = (): ReleaseUploadSteps | undefined => {
    if (isAlreadyUploaded) return NO_OP_UPLOAD_STEPS;
    if (!query) return release.archive && planArchiveSteps(release.path, release.archive, sudo);
    // Another build might differ from the image that the group runs.
    return canCopyFromPeer ? planPeerSteps(release) : planBuildSteps(release, query, sudo);
  };
  const steps = planSteps();
  if (!steps) return undefined;
  const diskCheck = run(`${id}-release-room`, steps.checkDiskSpace, {});
  const { source, unpack } = steps.planCopy(diskCheck.stdout);
  const options = { ...opts, dependsOn: [diskCheck], ...ignoreIfSupplied(REMOTE_RESOURCE_INPUT_NAMES.copy) };
  const copied = copyToServer(
    `${id}-release-copy`,
    // The server deletes the archive after unpacking it, and Pulumi would not copy an unchanged file again.
    { source, to: RELEASE_UPLOAD_PATH, triggers: listReleaseNameInputs(release) },
    machine,
    options,
  );
  return run(`${id}-release`, unpack, { dependsOn: [copied] });
}

/** Uploads nothing, but records in the state that the server has the release; see take-release.sh. */
function planPeerSteps({ path }: Release): ReleaseUploadSteps {
  const unpack = `: ${formatReleaseCommand("bring-release.sh", path)} is left to a peer`;
  return { checkDiskSpace: "true", planCopy: () => ({ source: PLACEHOLDER_SOURCE, unpack }) };
}

/** Builds the image once the server has named its architecture. A preview builds nothing. */
function planBuildSteps(release: Release, query: command.remote.Command, sudo: string): ReleaseUploadSteps {
  const { from, path, buildArchive } = release;
  const withoutImage = (script: string): ReleaseUploadSteps => ({
    checkDiskSpace: script,
    planCopy: () => ({ source: PLACEHOLDER_SOURCE, unpack: script }),
  });
  if (pulumi.runtime.isDryRun()) return withoutImage(`: builds ${path} from ${from}, and uploads it`);
  const showProgress = (text: string): void => void pulumi.log.info(text.trimEnd(), query, undefined, true);
  const built = pulumi.unsecret(query.stdout).apply(async (architecture) => {
    try {
      return planArchiveSteps(path, await buildArchive!(architecture.trim(), showProgress), sudo);
    } catch (error) {
      await pulumi.log.error(`${from} ${(error as Error).message}`, query);
      // A failed step stops the rollout in order, which an error of the program would not.
      return withoutImage("echo 'The image was not built. Fix the cause, and run pulumi up again.' >&2; exit 1");
    }
  });
  return {
    checkDiskSpace: built.apply(({ checkDiskSpace }) => pulumi.output(checkDiskSpace)),
    planCopy: (output) => {
      const copy = built.apply(({ planCopy }) => planCopy(output));
      return {
        source: copy.apply(({ source }) => source as pulumi.asset.FileAsset),
        unpack: copy.apply(({ unpack }) => pulumi.output(unpack)),
      };
    },
  };
}

function planArchiveSteps(path: string, archive: ReleaseArchive, sudo: string): ReleaseUploadSteps {
  const { kind, kib, packedWithout } = archive;
  const whole = packedWithout ? undefined : pulumi.output(archive.packed());
  const [check, unpack] = (["release-room.sh", "bring-release.sh"] as const).map(
    (script) => `${sudo}${withTimeout(formatReleaseCommand(script, path))}`,
  );
  return {
    checkDiskSpace: pulumi.interpolate`${check} ${whole?.kib ?? kib} ${kib} ${RELEASE_UPLOAD_PATH}`,
    planCopy: (output) => {
      // The output names the layers that the server has; see release-room.sh.
      const packed =
        whole ?? pulumi.unsecret(output).apply((text) => packedWithout!(text.match(/(?<=^layer )\w+$/gm) ?? []));
      return {
        // A preview doesn't know that output, but the provider checks that there is a source.
        source:
          packedWithout && pulumi.runtime.isDryRun()
            ? PLACEHOLDER_SOURCE
            : packed.apply((packedFile) => new pulumi.asset.FileAsset(packedFile.path)),
        unpack: pulumi.interpolate`${unpack} ${kind} ${packed.sha256} ${kib} ${RELEASE_UPLOAD_PATH}`,
      };
    },
  };
}
