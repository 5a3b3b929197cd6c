import { omitInapplicableDefaults } from "../../core/config/omitInapplicableDefaults.ts";
import { readProjectFile } from "../../core/config/readStackFile.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { findProjectFolder } from "../project.ts";
import { readProgramArgs } from "./readProgramArgs.ts";
import type { Stack } from "./stack.ts";

/** Reads the configuration that the program validates, with secrets decrypted. */
export async function readStackConfig(stack: Stack, deployed?: Deployed): Promise<Record<string, unknown>> {
  const config = await stack.config();
  const args = await readProgramArgs(stack, config, deployed ?? (await stack.deployed().catch(() => undefined)));
  return (
    args?.config ?? omitInapplicableDefaults(config, readProjectFile(stack.options.checkout ?? findProjectFolder()))
  );
}
