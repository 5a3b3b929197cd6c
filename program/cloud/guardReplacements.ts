import * as pulumi from "@pulumi/pulumi";
import { Cinder } from "../../clients/openstack/cinder.ts";
import { type CloudSession, httpStatusOf } from "../../clients/openstack/session.ts";
import { canRegisterHooks } from "../../components/context.ts";
import type { ServerResource } from "../../core/state/deployed.ts";
import { reportingRefusal } from "../ending/runEnding.ts";

/**
 * Stops any replacement of these resources, whatever causes it. Pulumi has to create their successors first, and a hook
 * fails that step, already in the preview, unless the old resource has disappeared from the cloud.
 *
 * Pulumi's `protect` would also block `destroy`, `--replace` and the removal of servers, and delete hooks would make
 * `destroy` need the program.
 *
 * @param checkRecreation throws if a resource that has disappeared cannot be created again
 */
export function guardReplacements(
  resources: readonly ServerResource[],
  openSession: () => Promise<CloudSession>,
  checkRecreation: (resource: ServerResource) => Promise<void>,
): pulumi.ResourceTransformation {
  const find = ({ type, name }: { type: string; name: string }): ServerResource | undefined =>
    resources.find((each) => each.type === type && each.name === name);
  const refuseIfExists = async (step: pulumi.ResourceHookArgs): Promise<void> => {
    const resource = find(step)!;
    if (await existsInCloud(resource, await openSession())) throw new pulumi.RunError(describeRefusal(resource));
    await checkRecreation(resource);
  };
  const beforeCreate =
    resources.length > 0 && canRegisterHooks()
      ? [new pulumi.ResourceHook("refuse-unplanned-replacement", reportingRefusal(refuseIfExists), { onDryRun: true })]
      : [];
  return (declared) =>
    find(declared) && {
      props: declared.props,
      opts: pulumi.mergeOptions(declared.opts, { deleteBeforeReplace: false, hooks: { beforeCreate } }),
    };
}

async function existsInCloud({ kind, id }: ServerResource, session: CloudSession): Promise<boolean> {
  const [service, collection] = {
    server: ["compute", "servers"] as const,
    port: ["network", "v2.0/ports"] as const,
    volume: [Cinder.find(session)?.serviceType ?? "volumev3", "volumes"] as const,
  }[kind];
  try {
    await session.read(service, `${collection}/${id}`);
    return true;
  } catch (error) {
    if (httpStatusOf(error) === 404) return false;
    throw error;
  }
}

function describeRefusal({ kind, name, id, server }: ServerResource): string {
  return (
    `Pulumi would replace the ${kind} ${name} (${id}), although the stack file does not ask for that. It was not deleted. ` +
    "`pulumi preview --diff` shows the property that differs between the state and the program. Restore it in the cloud and run `pulumi refresh`" +
    (kind === "port" ? "" : `, or recreate the ${kind} with: ha-cluster replace ${server}`) +
    (kind === "volume" ? " --new-volume" : "")
  );
}
