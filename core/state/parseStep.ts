import type { DeployedStep } from "./deployed";
import { readInput } from "./StateIndex";
import { type StateResource, unwrapSecrets } from "./resources";
import { parseCommandText } from "./commandText";
import { omitUndefined } from "../base/records";

export function parseStep(command: StateResource | undefined): DeployedStep {
  const [machine] = (unwrapSecrets(command?.inputs?.["triggers"]) ?? []) as (string | undefined)[];
  return omitUndefined({ ...parseCommandText(readInput(command, "create")), machine });
}
