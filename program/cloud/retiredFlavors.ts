import * as pulumi from "@pulumi/pulumi";
import { Nova } from "../../clients/openstack/nova.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { INSTANCE_TYPE } from "../../core/state/resources.ts";
import { canRegisterHooks } from "../../components/context.ts";
import type { Change, CloudFacts } from "../../core/diff/change.ts";
import type { Deployed } from "../../core/state/deployed.ts";

/*
 * When a server's flavor has been deleted, the OpenStack provider reads the flavor's name as empty, and then replaces
 * the server instead of keeping or resizing it. The provider is therefore not given the flavor of such a server.
 */

/** Asks Nova for the flavors that the provider cannot read. If Nova does not answer, the state has to do. */
export async function queryRetiredFlavors(
  { servers }: Pick<Deployed, "servers">,
  openSession: () => Promise<CloudSession>,
): Promise<CloudFacts["retiredFlavors"]> {
  if (servers.length === 0) return {};
  try {
    const nova = new Nova(await openSession());
    const retired = await nova.findServersWithoutFlavor(servers.map(({ machine }) => machine));
    const affected = servers.filter(({ machine, flavor }) => flavor === "" || retired.includes(machine));
    return Object.fromEntries(
      await Promise.all(affected.map(async ({ id, machine }) => [id, await nova.findFlavorName(machine)] as const)),
    );
  } catch (error) {
    void pulumi.log.warn(`Cannot check that the servers' flavors still exist: ${(error as Error).message}`);
    return {};
  }
}

/**
 * Keeps the servers whose flavor is retired, and resizes them through Nova when their turn comes.
 *
 * @param run the number of this `pulumi up`
 */
export function keepRetiredFlavors(
  { onRetiredFlavor, postponed }: Change,
  run: number,
  openSession: () => Promise<CloudSession>,
): pulumi.ResourceTransformation {
  return ({ type, name, props, opts }) => {
    if (type !== INSTANCE_TYPE) return undefined;
    const ignoring = (...ignoreChanges: string[]) => pulumi.mergeOptions(opts, { ignoreChanges });
    const pair = onRetiredFlavor.find(({ planned }) => planned.id === name);
    if (!pair) return { props, opts: ignoring("tags") };
    const { planned, current } = pair;
    if (planned.flavor === current.flavor || postponed.some((each) => each.planned.id === name))
      return { props, opts: ignoring("tags", "flavorName") };
    const resize = async (): Promise<void> => new Nova(await openSession()).resize(current.machine, planned.flavor!);
    // The new tag causes an update, and later runs ignore it. The hook runs before the update, and the provider reads
    // the new flavor after it.
    return {
      props: { ...props, tags: [`ha-cluster-resize-${run}`] },
      opts: pulumi.mergeOptions(ignoring("flavorName"), {
        hooks: { beforeUpdate: canRegisterHooks() ? [new pulumi.ResourceHook(`${name}-resize`, resize)] : [] },
      }),
    };
  };
}
