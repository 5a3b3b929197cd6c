import * as pulumi from "@pulumi/pulumi";
import { listReleaseNameInputs, type Release } from "../core/tiers/app/release.ts";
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
  { release, isAlreadyUploaded }: ReleaseUploadArgs,
  machine: Machine,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource | undefined {
  const steps = isAlreadyUploaded ? NO_OP_UPLOAD_STEPS : buildUploadSteps(release, sudoPrefix(machine.ssh));
  if (!steps) return undefined;
  const ignoreIfSupplied = (inputs: string[]): pulumi.CustomResourceOptions =>
    isAlreadyUploaded ? { ignoreChanges: inputs } : {};
  const run = (name: string, script: pulumi.Input<string>, after: pulumi.CustomResourceOptions) =>
    declareRemoteCommand(name, { script, attempts: SSH_CONNECT_ATTEMPTS.booting }, machine, {
      ...opts,
      ...after,
      ...ignoreIfSupplied(REMOTE_RESOURCE_INPUT_NAMES.command),
    });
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

function buildUploadSteps({ path, archive }: Release, sudo: string): ReleaseUploadSteps | undefined {
  if (!archive) return undefined;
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
