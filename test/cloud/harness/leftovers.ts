import { existsSync, rmSync } from "node:fs";
import { getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { routedProject } from "./memberProject.ts";
import { lab, STACK_NAME } from "./support.ts";

/** Deletes the test clusters and their stack state, so that leftovers of a killed run cannot block the next. */
export async function removeLeftovers(): Promise<void> {
  if (existsSync(routedProject.folder)) {
    await routedProject.open();
    await routedProject.close();
  }
  await lab.deleteResources();
  rmSync(getLabStackStateFolder(STACK_NAME), { recursive: true, force: true });
}
