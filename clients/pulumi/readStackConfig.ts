import { omitInapplicableDefaults } from "../../core/config/omitInapplicableDefaults";
import { readProjectFile } from "../../core/config/readStackFile";
import type { Deployed } from "../../core/state/deployed";
import { findProjectFolder } from "../project";
import { readProgramArgs } from "./readProgramArgs";
import type { Stack } from "./stack";

/** Reads the configuration that the program validates, with secrets decrypted. */
export async function readStackConfig(stack: Stack, deployed?: Deployed): Promise<Record<string, unknown>> {
  const config = await stack.config();
  const args = await readProgramArgs(stack, config, deployed ?? (await stack.deployed().catch(() => undefined)));
  return (
    args?.config ?? omitInapplicableDefaults(config, readProjectFile(stack.options.checkout ?? findProjectFolder()))
  );
}
