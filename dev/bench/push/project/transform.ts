import * as pulumi from "@pulumi/pulumi";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { expandBundle } from "../../../../core/push/render/bundle.ts";
import { type ConfigVariant, applyVariantToBundle } from "../variant.ts";

const { scripts } = readNodeFiles();

/** The benchmark's test change, which is applied to the configuration files sent to each server. */
const variant = (process.env.HA_CLUSTER_BENCH_VARIANT ?? "base") as ConfigVariant;

pulumi.runtime.registerStackTransformation(({ type, name, props, opts }) => {
  if (type !== "command:remote:Command" || !/-(config|secrets)$/.test(name)) return undefined;
  const stdin = props.stdin as string | pulumi.Output<string>;
  const varied =
    typeof stdin === "string"
      ? applyVariantToBundle(expandBundle(stdin, scripts), variant)
      : stdin.apply((text) => applyVariantToBundle(text, variant));
  return { props: { ...props, stdin: varied }, opts };
});
