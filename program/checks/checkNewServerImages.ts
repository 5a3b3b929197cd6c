import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { detectDebianRelease } from "../../core/base/detectDebianRelease.ts";
import { formatProblem, type Problem } from "../../core/config/problems.ts";
import { type Change, serversToCreate } from "../../core/diff/change.ts";
import { configKeyForBootVolume, configKeyForImage } from "../../core/diff/checks/machines.ts";
import type { PlannedServer } from "../../core/plan/plan.ts";
import { lookupOptions } from "../cloud/provider.ts";
import { COMPACT_DEBIAN_RELEASE } from "../../core/tiers/compact/plan/hosts.ts";

/** Refuses an image from which a new server could not boot, or that ha-cluster does not support. */
export async function checkNewServerImages(change: Change): Promise<Problem[]> {
  const servers = serversToCreate(change);
  const checkImage = async (name: string): Promise<Problem[]> => {
    // queryImagesAndZones reports a missing image.
    const image = await openstack.images.getImage({ name, mostRecent: true }, lookupOptions).catch(() => undefined);
    if (!image) return [];
    const users = servers.filter((server) => server.image === name);
    // A cluster that already runs this image must remain able to replace its servers.
    const isInUse = change.kept.some(({ current }) => current.imageId === image.id);
    return [
      ...(isInUse ? [] : await checkImageProperties(configKeyForImage(users[0]!), name, image.properties)),
      ...users.flatMap((server) => checkBootVolumeSize(server, image.minDiskGb)),
      ...(users[0]!.role === "host" ? checkHostRelease(name, detectDebianRelease({ ...image.properties, name })) : []),
    ];
  };
  return (await Promise.all([...new Set(servers.flatMap(({ image }) => image ?? []))].map(checkImage))).flat();
}

async function checkImageProperties(
  path: string,
  name: string,
  properties: Partial<Record<string, string>> = {},
): Promise<Problem[]> {
  const { os_distro = /ubuntu/i.exec(name)?.[0], hw_machine_type = "", hw_cdrom_bus, image_source = "" } = properties;
  if (os_distro && !/debian/i.test(os_distro)) {
    const cause = `${name} is an image of ${os_distro}, but ha-cluster can create only Debian servers`;
    return [{ path, cause, hint: "use a Debian 12 or 13 image from `openstack image list`" }];
  }
  const hasSataConfigDrive = hw_cdrom_bus === undefined ? hw_machine_type.includes("q35") : hw_cdrom_bus === "sata";
  // Since Debian 13, the cloud kernel has the AHCI driver.
  if (!hasSataConfigDrive || (detectDebianRelease({ ...properties, name }) ?? 0) >= 13) return [];
  const problem = {
    path,
    cause: `Nova attaches the config drive of ${name} by SATA. Debian 12's genericcloud image cannot read such a drive, and then has no network`,
    hint: "use Debian's `generic` image, or a copy of this image with the properties hw_cdrom_bus=scsi and hw_scsi_model=virtio-scsi (docs/clouds.md)",
  };
  if (/genericcloud/i.test(name + image_source)) return [problem];
  // Glance does not report the kernel of an image, so this image may work.
  await pulumi.log.warn(formatProblem(problem));
  return [];
}

function checkHostRelease(name: string, release = COMPACT_DEBIAN_RELEASE): Problem[] {
  const cause = `${name} is Debian ${release}, but the hosts of \`machines.compact\` need Debian ${COMPACT_DEBIAN_RELEASE}`;
  return release === COMPACT_DEBIAN_RELEASE
    ? []
    : [{ path: "image", cause, hint: "use a name from `openstack image list`" }];
}

function checkBootVolumeSize(server: PlannedServer, minDiskGib: number): Problem[] {
  return server.bootVolume && server.bootVolume.size < minDiskGib
    ? [
        {
          path: `${configKeyForBootVolume(server)}.size`,
          cause: `is ${server.bootVolume.size} GiB, but image ${server.image!} needs ${minDiskGib} GiB`,
          hint: `set it to ${minDiskGib} or more`,
        },
      ]
    : [];
}
