import { computeClusterChange } from "../../core/diff/change";
import { renderConfigTextByServer } from "../../core/diff/files";
import { parseDeployedState } from "../../core/state/parseState";
import { summarizeDiff } from "../../core/diff/summarizeDiff";
import { createPlan } from "../../core/plan/plan";
import { SAMPLES } from "./samples";
import { stateOf } from "./state";
import { type RawStack, specOf } from "./specs";

/** Returns the preview summary for a change from one stack file to another. */
export function summarizeChange(before: RawStack, now: RawStack): string {
  const [deployed, planned] = [parseDeployedState(stateOf(createPlan(specOf(before)))), createPlan(specOf(now))];
  return summarizeDiff(
    computeClusterChange(planned, deployed),
    deployed,
    renderConfigTextByServer(planned, SAMPLES),
  ).join("\n");
}
