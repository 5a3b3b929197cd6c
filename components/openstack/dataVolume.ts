import * as openstack from "@pulumi/openstack";
import type * as pulumi from "@pulumi/pulumi";
import type { CloudPlan } from "../../core/plan/plan.ts";
import { resourceDescriptionPrefix } from "../../core/plan/serverMetadata.ts";
import type { Server } from "../../core/plan/servers.ts";

/** Where a volume's content came from. Cinder reports a new source after it restores a backup, for example. */
const SOURCE_INPUTS = ["backupId", "snapshotId", "sourceVolId"];

/**
 * Declares a server's Cinder volume, if it has one. The volume outlives the server, and is attached to its replacement.
 *
 * @param mayRecreate whether a new zone or type replaces the volume with an empty one
 */
export function declareDataVolume(
  plan: CloudPlan,
  { id, hostname, volume }: Server,
  mayRecreate: boolean,
  opts: pulumi.CustomResourceOptions,
): openstack.blockstorage.Volume | undefined {
  if (!volume) return undefined;
  return new openstack.blockstorage.Volume(
    `${id}-data`,
    {
      name: `${hostname}-data`,
      description: resourceDescriptionPrefix(plan),
      size: volume.size,
      availabilityZone: volume.zone,
      volumeType: volume.type,
      enableOnlineResize: true,
    },
    // A replaced volume is deleted at the end of the run, once DRBD has begun to fill the new one.
    {
      ...opts,
      deleteBeforeReplace: false,
      ignoreChanges: [...SOURCE_INPUTS, ...(mayRecreate ? [] : ["availabilityZone", "volumeType"])],
    },
  );
}

/** Attaches a volume to a server. The returned volume ID resolves when the volume is attached. */
export function attachDataVolume(
  serverName: string,
  volume: openstack.blockstorage.Volume,
  instance: openstack.compute.Instance,
  parent: pulumi.Resource,
): pulumi.Output<string> {
  return new openstack.compute.VolumeAttach(
    `${serverName}-data`,
    { instanceId: instance.id, volumeId: volume.id },
    // `deletedWith` skips the volume detach request, which fails if the hypervisor is down.
    // Nova detaches the volume when it deletes the server.
    { parent, deletedWith: instance, deleteBeforeReplace: true },
  ).volumeId;
}
