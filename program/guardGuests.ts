import * as pulumi from "@pulumi/pulumi";
import { canRegisterHooks } from "../components/context.ts";
import type { Change } from "../core/diff/change.ts";
import { reportingRefusal } from "./ending/runEnding.ts";

/** Stops Pulumi from replacing the step that created a running guest, because deleting that step deletes the guest. */
export function guardGuests({ kept, protectedServers }: Change): pulumi.ResourceTransformation {
  const steps = kept
    .filter(({ current }) => current.guest && protectedServers.includes(current.id))
    .map(({ current }) => `${current.id}-guest`);
  const refuse = ({ name }: pulumi.ResourceHookArgs): Promise<void> =>
    Promise.reject(
      new pulumi.RunError(
        `Pulumi would replace ${name}, and so delete that server with its data. It was not deleted. To recreate it, run: ha-cluster replace ${name.replace(/-guest$/, "")}`,
      ),
    );
  const beforeCreate =
    steps.length > 0 && canRegisterHooks()
      ? [new pulumi.ResourceHook("refuse-guest-replacement", reportingRefusal(refuse), { onDryRun: true })]
      : [];
  return ({ name, props, opts }) =>
    steps.includes(name) ? { props, opts: pulumi.mergeOptions(opts, { hooks: { beforeCreate } }) } : undefined;
}
