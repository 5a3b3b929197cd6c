import { rmSync } from "node:fs";
import { getLabStackStateFolder } from "../../clients/lab/paths";
import { lab, NAME } from "./support";

/** Empties the tests' project, and forgets their stack: what a run left that was killed would be in the way of the next. */
export async function removeLeftovers(): Promise<void> {
  await lab.deleteResources();
  rmSync(getLabStackStateFolder(NAME), { recursive: true, force: true });
}
