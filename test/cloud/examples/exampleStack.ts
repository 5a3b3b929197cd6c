import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parse, type YAMLMap } from "yaml";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { cluster, openTestStack, STACK_NAME, stackFile, VIPS } from "../harness/support.ts";
import { EXAMPLES_RELEASE } from "./downloads.ts";
import { WITH_WITNESS } from "../../support/specs.ts";

export const EXAMPLES = join(ROOT, "docs", "examples");

/** The keys that describe the infrastructure instead of the application. The lab's values replace them. */
const SITE_KEY = /:(cloud|image|datacenters|external|internal|nameservers|vips|certificates|ssh|rootSecret)$/;

/** The cluster that {@link exampleStackFile} describes. */
export const exampleCluster = new LabCluster({ ...cluster.facts, vips: [VIPS.www], datacenters: ["dc1", "dc2"] });

/**
 * Merges the named stack files of docs/examples into one stack file for the lab cloud. The cluster has two datacenters
 * and a witness. Its VIP and its certificate are both named `www`, and its sites are open to visitors.
 */
export function exampleStackFile(...names: string[]): StackFile {
  const file = stackFile()
    .set("image", EXAMPLES_RELEASE)
    .set("datacenters", WITH_WITNESS.datacenters)
    .set("vips", { www: { ...VIPS.www, primary: true } })
    .delete("database");
  const merged: Record<string, object> = {};
  for (const name of names) {
    const { config } = parse(readFileSync(join(EXAMPLES, `Pulumi.${name}.yaml`), "utf8")) as { config: typeof merged };
    for (const [key, value] of Object.entries(config)) {
      if (!SITE_KEY.test(key)) merged[key] = key in merged ? { ...merged[key], ...value } : value;
    }
  }
  for (const [key, value] of Object.entries(merged)) file.set(key, value);
  for (const name of Object.keys(merged["ha-cluster:services"]!))
    file.delete(`services.${name}.maintenance`).delete(`services.${name}.maintenanceAllow`);
  if (names.length > 1)
    for (const name of Object.keys(merged["ha-cluster:appServers"]!)) file.set(`appServers.${name}.database`, "app");
  return file;
}

/**
 * Opens the test stack, and sets each application secret to a random value. Call it once, and put the releases in
 * `folder`, where the stack file is written.
 */
export async function openExampleStack(file: StackFile, folder: string): Promise<Stack> {
  const groups = (file.get("appServers") as YAMLMap).toJSON() as Record<string, { release: string; secrets?: object }>;
  // Pulumi does not pass the path of --config-file to the program, so relative paths would start at the checkout.
  for (const [group, { release }] of Object.entries(groups))
    file.set(`appServers.${group}.release`, resolve(folder, release));
  const secrets = Object.entries(groups).flatMap(([group, { secrets = {} }]) =>
    Object.keys(secrets).map((name) => `appServers.${group}.secrets.${name}`),
  );
  for (const path of secrets) file.delete(path);
  const stack = await openTestStack(file, folder);
  const setSecret = ["config", "set", "--stack", STACK_NAME, "--config-file", stack.options.configFile!, "--secret"];
  for (const path of secrets)
    await stack.runOrThrow([...setSecret, "--path", `ha-cluster:${path}`], { input: randomBytes(32).toString("hex") });
  return stack;
}
