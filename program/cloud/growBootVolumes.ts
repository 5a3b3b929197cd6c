import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { Cinder } from "../../clients/openstack/cinder.ts";
import { Nova } from "../../clients/openstack/nova.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { PACKAGE_ROOT } from "../../clients/project.ts";
import { keepProcessAlive, SshPool, type SshServer } from "../../clients/ssh/sshPool.ts";
import type { BootVolume } from "../../core/base/bootVolume.ts";
import type { Problem } from "../../core/config/problems.ts";
import type { CloudFacts } from "../../core/diff/change.ts";
import { configKeyForBootVolume } from "../../core/diff/checks/machines.ts";
import type { PlannedAndDeployedServer } from "../../core/diff/matched.ts";
import { BOOT_VOLUME_METADATA_KEYS } from "../../core/plan/serverMetadata.ts";
import { readScript } from "../../core/push/readNodeFiles.ts";
import type { Deployed } from "../../core/state/deployed.ts";

/*
 * Nova creates a boot volume together with its server, so it is not a Pulumi resource, and the provider would replace the
 * server to change its size. The size is therefore changed here, and recorded in the server's Nova metadata.
 */

const GROW_SCRIPT = join(PACKAGE_ROOT, "core/push/on-demand/grow-root-disk.sh");
const GROW_TIMEOUT_SECONDS = 600;

/** Reads the sizes that Nova has recorded, which the Pulumi state learns only in a refresh. */
export async function queryBootVolumeSizes(
  { servers }: Pick<Deployed, "servers">,
  openSession: () => Promise<CloudSession>,
): Promise<CloudFacts["bootVolumeSizes"]> {
  if (!servers.some(({ bootVolume }) => bootVolume)) return {};
  try {
    const listed = await new Nova(await openSession()).servers();
    return Object.fromEntries(
      servers.flatMap(({ id, machine }) => {
        const settings = listed.find((each) => each.id === machine)?.metadata?.[BOOT_VOLUME_METADATA_KEYS.settings];
        return settings === undefined ? [] : [[id, (JSON.parse(settings) as BootVolume).size]];
      }),
    );
  } catch (error) {
    void pulumi.log.warn(`Cannot read the sizes of the boot volumes: ${(error as Error).message}`);
    return {};
  }
}

/**
 * Extends each server's boot volume and root file system, one server at a time, and stops at the first failure. It
 * happens before any push, which a full disk would refuse.
 */
export async function growBootVolumes(
  growing: readonly PlannedAndDeployedServer[],
  logins: readonly SshServer[],
  session: CloudSession,
): Promise<Problem[]> {
  const nova = new Nova(session);
  using pool = new SshPool(logins);
  for (const { planned, current } of growing) {
    const { size } = planned.bootVolume!;
    let hint = `see \`openstack volume message list\`. If this cloud cannot extend attached volumes, run: ha-cluster replace ${planned.id}`;
    try {
      await Cinder.find(session)!.extendBootVolume(await nova.findFirstVolume(current.machine), size);
      hint = "fix that and run `pulumi up` again";
      const { connection } = logins.find(({ name }) => name === current.hostname)!;
      await keepProcessAlive(pool.run(connection, `sh -s -- ${size}`, readScript(GROW_SCRIPT), GROW_TIMEOUT_SECONDS));
      // Last, so that an interrupted run is repeated.
      const settings = JSON.stringify({ ...current.bootVolume, size });
      await nova.updateMetadata(current.machine, { [BOOT_VOLUME_METADATA_KEYS.settings]: settings });
    } catch (error) {
      const cause = `cannot grow the disk of ${planned.id} to ${size} GiB: ${(error as Error).message}`;
      return [{ path: `${configKeyForBootVolume(planned)}.size`, cause, hint }];
    }
    void pulumi.log.info(`${planned.id}: the boot volume and its file system now have ${size} GiB`);
  }
  return [];
}
