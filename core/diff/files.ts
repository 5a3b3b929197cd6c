import type { SampleAppFiles } from "../tiers/app/samples.ts";
import { type Plan, listServers } from "../plan/plan.ts";
import { bundleFiles } from "../push/render/bundle.ts";
import { renderServerFiles } from "../push/render/serverFiles.ts";

/** Renders each server's configuration files and joins them into one text bundle, by server ID. */
export function renderConfigTextByServer(plan: Plan, samples: SampleAppFiles): Record<string, string> {
  return Object.fromEntries(
    listServers(plan).map((node) => [node.id, bundleFiles(renderServerFiles(plan, node, samples))]),
  );
}
