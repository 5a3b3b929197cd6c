import { computeClusterChange } from "../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../core/diff/files.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import { summarizeDiff } from "../../core/diff/summarizeDiff.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { SAMPLES } from "./samples.ts";
import { stateOf, withServedSite } from "./state.ts";
import { type RawStack, specOf } from "./specs.ts";

/** Returns the preview summary for a change from one stack file to another. */
export function summarizeChange(before: RawStack, now: RawStack): string {
  const [deployed, planned] = [
    withServedSite(parseDeployedState(stateOf(createPlan(specOf(before)))), createPlan(specOf(before))),
    createPlan(specOf(now)),
  ];
  return summarizeDiff(
    computeClusterChange(planned, deployed),
    deployed,
    renderConfigTextByServer(planned, SAMPLES),
  ).join("\n");
}
