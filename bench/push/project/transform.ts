import * as pulumi from "@pulumi/pulumi";
import { readNodeFiles } from "../../../core/scripts/readNodeFiles";
import { unabridged } from "../../../core/render/bundle";
import { type Variant, varyBundle } from "../variant";

const { scripts } = readNodeFiles();

/** The variant to apply to every file bundle that is pushed to a server. */
const variant = (process.env.HA_CLUSTER_BENCH_VARIANT ?? "base") as Variant;

pulumi.runtime.registerStackTransformation(({ type, name, props, opts }) => {
  if (type !== "command:remote:Command" || !/-(config|secrets)$/.test(name)) return undefined;
  const stdin = props.stdin as string | pulumi.Output<string>;
  const varied =
    typeof stdin === "string"
      ? varyBundle(unabridged(stdin, scripts), variant)
      : stdin.apply((text) => varyBundle(text, variant));
  return { props: { ...props, stdin: varied }, opts };
});
