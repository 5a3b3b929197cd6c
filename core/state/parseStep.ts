import type { DeployedStep } from "./deployed.ts";
import { readInput } from "./StateIndex.ts";
import { type StateResource, unwrapSecrets } from "./resources.ts";
import { parseCommandText, withTrigger } from "./commandText.ts";
import { omitUndefined } from "../base/collections.ts";
import { changedFiles } from "../push/render/bundle.ts";

export function parseStep(command: StateResource | undefined): DeployedStep {
  const [machine] = (unwrapSecrets(command?.inputs?.["triggers"]) ?? []) as (string | undefined)[];
  return omitUndefined({ ...parseCommandText(readInput(command, "create")), machine });
}

/** A Command before or after a step of a preview. */
type PreviewedCommand = Pick<StateResource, "inputs"> | undefined;

/** Whether the texts of two Commands differ at most in their triggers. */
export function haveSameScript(old: PreviewedCommand, planned: PreviewedCommand): boolean {
  return withTrigger(readInput(old, "create"), undefined) === withTrigger(readInput(planned, "create"), undefined);
}

/** The paths of the files that an update of a Command changes. Empty if they are secret. */
export function listChangedStepFiles(old: PreviewedCommand, planned: PreviewedCommand): string[] {
  const [before, after] = [readInput(old, "stdin"), readInput(planned, "stdin")];
  return before && after ? changedFiles(before, after) : [];
}
