import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import { omitInapplicableDefaults } from "../../core/config/omitInapplicableDefaults.ts";
import { readProjectFile } from "../../core/config/readStackFile.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { CLUSTER_TYPE, HA_CLUSTER_TYPE } from "../../core/state/resources.ts";
import { createPrivateFolder } from "../process/privateFolder.ts";
import { findProjectFolder } from "../project.ts";
import { previewUp } from "./previewSteps.ts";
import type { Stack } from "./stack.ts";

/** Reads the configuration that the program validates, with secrets decrypted. */
export async function readStackConfig(stack: Stack, deployed?: Deployed): Promise<Record<string, unknown>> {
  const config = await stack.config();
  const args = await readProgramArgs(stack, config, deployed ?? (await stack.deployed().catch(() => undefined)));
  return (
    args?.config ?? omitInapplicableDefaults(config, readProjectFile(stack.options.checkout ?? findProjectFolder()))
  );
}

/** What a program passes to `HaCluster` or `createCluster()`. */
export interface ProgramArgs {
  /** The `ha-cluster:*` keys without their namespace, with secrets in plain text. */
  config: Record<string, unknown>;
  /** The configuration of the OpenStack provider, such as `cloud`. */
  provider: Record<string, unknown>;
}

/**
 * Asks the program for the cluster's arguments, in a preview that stops before any check. Returns undefined if the
 * stack file describes the cluster.
 *
 * @param stackConfig the stack file's own keys
 */
export async function readProgramArgs(
  stack: Stack,
  stackConfig: Record<string, unknown>,
  deployed: Deployed | undefined,
): Promise<ProgramArgs | undefined> {
  const isComponent = deployed?.componentUrns[CLUSTER_TYPE]?.includes(HA_CLUSTER_TYPE) === true;
  if (!isComponent && ("datacenters" in stackConfig || "ownConfig" in stackConfig)) return undefined;
  const folder = createPrivateFolder("args");
  const path = join(folder, "args.json");
  try {
    const cause = await previewUp(stack, [], { ...stack.env, [RUN_ENV_VARIABLES.argsFile]: path }).then(
      () => "it declares no cluster, or an argument is not known before `pulumi up`",
      (error: unknown) => (error as Error).message,
    );
    if (!existsSync(path))
      throw new Error(
        `Cannot read the cluster's arguments from the program: ${cause}\nRun: pulumi preview --stack ${stack.options.name}`,
      );
    const args = JSON.parse(readFileSync(path, "utf8")) as Partial<ProgramArgs>;
    return args.config && (args as ProgramArgs);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
