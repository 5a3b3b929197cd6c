import * as pulumi from "@pulumi/pulumi";
import { PROTECTION_TYPE } from "../core/state/resources.ts";

interface ProtectionArgs {
  mayDestroy: boolean;
  /** Blocks `pulumi destroy` regardless of `mayDestroy`. */
  isProtected: boolean;
  everything: pulumi.Resource[];
  rollout: number;
}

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
    { mayDestroy, isProtected, everything, rollout }: ProtectionArgs,
    opts: pulumi.ComponentResourceOptions,
  ) {
    super(PROTECTION_TYPE, name, {}, { ...opts, protect: isProtected || !mayDestroy, dependsOn: everything });
    // `pulumi destroy` doesn't run the program, so the only text of ours in its refusal is the first protected
    // resource's name. A delete hook would also block `destroy --target` for the other resources of a user's program.
    new pulumi.ComponentResource(
      "ha-cluster:index:DestroyPermission",
      "to-destroy-set-mayDestroy-and-run-pulumi-up",
      {},
      { parent: this, protect: !mayDestroy },
    );
    this.registerOutputs({ rollout });
  }
}
