import * as pulumi from "@pulumi/pulumi";
import { PROTECTION_TYPE } from "../core/state/resources";

/**
 * Protects a cluster from `pulumi destroy`. Pulumi deletes dependents first and refuses to delete a protected resource.
 * This resource depends on all others, so `pulumi destroy` fails before anything is deleted, with or without a preview.
 * Protecting the servers instead would fail too late, after other resources are gone.
 *
 * This resource is registered only after all servers are configured, so an interrupted first deployment can still be
 * destroyed. For the same reason, its output records that a rollout has completed; see core/diff/rollout.ts.
 */
export class Protection extends pulumi.ComponentResource {
  constructor(
    name: string,
    { protect, everything, rollout }: { protect: boolean; everything: pulumi.Resource[]; rollout: number },
    opts: pulumi.ComponentResourceOptions,
  ) {
    super(PROTECTION_TYPE, name, {}, { ...opts, protect, dependsOn: everything });
    this.registerOutputs({ rollout });
  }
}
