import * as pulumi from "@pulumi/pulumi";
import { FrontNetwork } from "../components/openstack/frontNetwork.ts";
import { PLACEHOLDER_IPV6_PREFIX } from "../core/config/expandRoutedNetwork.ts";
import { computeClusterChange } from "../core/diff/change.ts";
import { describePlan } from "../core/plan/describe.ts";
import { FRONT_NETWORK_TYPE } from "../core/state/resources.ts";
import { type DeclaredCluster, declareCluster, placeComponent } from "./declareCluster.ts";
import type { LoadedStack } from "./loadStack.ts";
import type { RunOptions } from "./options.ts";
import type { ChangeReadyToDeploy } from "./prepareCloud.ts";

/**
 * Declares a cluster with `external.routed`. Neutron chooses its public addresses, so `pulumi up` waits for the IPv6
 * prefix before it renders the servers' files, and for the floating IPs before it returns the stack outputs.
 */
export async function declareRoutedCluster(
  stack: LoadedStack,
  diff: ChangeReadyToDeploy,
  options: RunOptions,
): Promise<DeclaredCluster> {
  const opts = placeComponent(FRONT_NETWORK_TYPE, stack, options);
  const front = new FrontNetwork("front", stack.plan, diff.change.enablesPortSecurity, opts);
  if (options.isReadOnly || options.isTargetedRun) {
    if (stack.plan.external.ipv6?.prefix === PLACEHOLDER_IPV6_PREFIX)
      void pulumi.log.info(`${PLACEHOLDER_IPV6_PREFIX} is a placeholder for the /64 that \`pulumi up\` will allocate.`);
    return declareCluster(stack, diff, options, front);
  }
  const ipv6Prefix = front.ipv6 && (await waitForOutput(front.ipv6.cidr));
  if (front.ipv6 && !ipv6Prefix)
    throw new pulumi.RunError("external.ipv6: the subnet was not created. Run `pulumi up` without --target.");
  const plan = stack.replan({ ipv6Prefix });
  const change = computeClusterChange(plan, stack.deployed, diff.intent, diff.cloud);
  const { outputs, done } = declareCluster({ ...stack, plan }, { ...diff, change }, options, front);
  const floatingIps = await waitForOutput(pulumi.output(front.floatingIps));
  const { vips, urls, ssh } = describePlan(stack.replan({ ipv6Prefix, floatingIps }));
  return { outputs: { ...outputs, vips, urls, ssh }, done };
}

/** Must not be called in a preview, where an unknown output never resolves. */
function waitForOutput<T>(output: pulumi.Output<T>): Promise<T> {
  return new Promise((resolve) => output.apply(resolve));
}
