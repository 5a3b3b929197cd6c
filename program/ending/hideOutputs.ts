import * as pulumi from "@pulumi/pulumi";

let hiding: Promise<void> | undefined;

/**
 * Keeps Pulumi from printing the stack outputs below the errors of this run. The outputs themselves stay in the state.
 *
 * A program cannot set `--suppress-outputs`. But Pulumi prints the outputs of the stack that it heard of last, so this
 * sends a status line for one that has none. Messages without a resource go to that stack from now on.
 */
export function hideOutputs(): Promise<void> {
  const stack = referToResource(`urn:pulumi:${pulumi.getStack()}::${pulumi.getProject()}::pulumi:pulumi:Stack::result`);
  return (hiding ??= pulumi.log.info("To see the outputs, run: pulumi stack output", stack, undefined, true));
}

/** Pulumi's logging needs only the URN of a resource. */
export function referToResource(urn: string): pulumi.Resource {
  return { urn: pulumi.output(urn) } as pulumi.Resource;
}
