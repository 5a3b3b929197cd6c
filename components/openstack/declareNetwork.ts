import * as openstack from "@pulumi/openstack";
import type * as pulumi from "@pulumi/pulumi";
import type { Plan } from "../../core/plan/plan.ts";
import { resourceDescriptionPrefix } from "../../core/plan/serverMetadata.ts";
import { NEUTRON_TIMEOUTS } from "./timeouts.ts";

/**
 * Declares a Neutron network of the cluster.
 *
 * @param enablesPortSecurity if false, a deployed network keeps its setting, and a new one gets the cloud's default
 */
export function declareNetwork(
  name: string,
  plan: Plan,
  enablesPortSecurity: boolean,
  options: pulumi.CustomResourceOptions,
): openstack.networking.Network {
  return new openstack.networking.Network(
    name,
    {
      name: `${plan.customer}-${name}`,
      description: resourceDescriptionPrefix(plan),
      adminStateUp: true,
      ...(enablesPortSecurity && { portSecurityEnabled: true }),
    },
    // Deleting a network first would delete its ports, and with them their servers.
    { ...options, deleteBeforeReplace: false, customTimeouts: NEUTRON_TIMEOUTS },
  );
}
