import { omitInapplicableDefaults } from "../../core/config/omitInapplicableDefaults";
import { readProjectFile } from "../../core/config/readStackFile";
import { findProjectFolder } from "../project";
import type { Stack } from "./stack";

/** Reads the configuration that the program validates, with secrets decrypted. */
export async function readStackConfig(stack: Stack): Promise<Record<string, unknown>> {
  return omitInapplicableDefaults(await stack.config(), readProjectFile(stack.options.checkout ?? findProjectFolder()));
}
