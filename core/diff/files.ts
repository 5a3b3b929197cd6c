import type { SampleAppFiles } from "../tiers/app/samples";
import { type Plan, listServers } from "../plan/plan";
import { bundleFiles } from "../render/bundle";
import { renderServerFiles } from "../render/files";

/** Renders each server's configuration files and joins them into one text bundle, by server ID. */
export function renderConfigTextByServer(plan: Plan, samples: SampleAppFiles): Record<string, string> {
  return Object.fromEntries(
    listServers(plan).map((node) => [node.id, bundleFiles(renderServerFiles(plan, node, samples))]),
  );
}
