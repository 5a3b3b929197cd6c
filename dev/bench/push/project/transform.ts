import * as pulumi from "@pulumi/pulumi";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { expandBundle } from "../../../../core/push/render/bundle.ts";
import { type ConfigVariant, applyVariantToBundle } from "../variant.ts";

const { scripts } = readNodeFiles();

/** The benchmark's test change, which is applied to the configuration files sent to each server. */
const variant = (process.env.HA_CLUSTER_BENCH_VARIANT ?? "base") as ConfigVariant;

/** A bundle that the variant doesn't change must keep its abridged text, or Pulumi would push it. */
function vary(bundle: string): string {
  const expanded = expandBundle(bundle, scripts);
  const varied = applyVariantToBundle(expanded, variant);
  return varied === applyVariantToBundle(expanded, "base") ? bundle : varied;
}

pulumi.runtime.registerStackTransformation(({ type, name, props, opts }) => {
  if (type !== "command:remote:Command" || !/-(config|secrets)$/.test(name)) return undefined;
  const stdin = props.stdin as string | pulumi.Output<string>;
  return { props: { ...props, stdin: typeof stdin === "string" ? vary(stdin) : stdin.apply(vary) }, opts };
});
