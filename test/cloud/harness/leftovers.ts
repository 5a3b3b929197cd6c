import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { LAB_STATE_FOLDER, getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { componentProject, routedProject } from "./memberProject.ts";
import { STACK_NAME, lab } from "./support.ts";

/** Names the step of a journey that has left the lab's cluster; see journey.ts. */
export const JOURNEY_PROGRESS_FILE = join(LAB_STATE_FOLDER, "journey-progress.json");

/** Deletes the test clusters and their stack state, so that leftovers of a killed run cannot block the next. */
export async function removeLeftovers(): Promise<void> {
  rmSync(JOURNEY_PROGRESS_FILE, { force: true });
  for (const project of [routedProject, componentProject].filter(({ folder }) => existsSync(folder))) {
    await project.open();
    await project.close();
  }
  await lab.deleteResources();
  rmSync(getLabStackStateFolder(STACK_NAME), { recursive: true, force: true });
}
