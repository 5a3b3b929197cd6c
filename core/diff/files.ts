import type { SampleAppFiles } from "../tiers/app/samples";
import { type Plan, listServers } from "../plan/plan";
import { bundleFiles, BUNDLE_HEADER_PREFIX } from "../render/bundle";
import { renderServerFiles } from "../render/files";

/** Renders each server's configuration files and joins them into one text bundle, by server ID. */
export function renderConfigTextByServer(plan: Plan, samples: SampleAppFiles): Record<string, string> {
  return Object.fromEntries(
    listServers(plan).map((node) => [node.id, bundleFiles(renderServerFiles(plan, node, samples))]),
  );
}

/** The sorted paths of the files that differ between two sets of configuration files, or exist in only one. */
export function changedFiles(before: string, after: string): string[] {
  const [old, now] = [splitBundle(before), splitBundle(after)];
  return [...new Set([...old.keys(), ...now.keys()])].filter((path) => old.get(path) !== now.get(path)).sort();
}

/**
 * Joins the configuration files that differ between `before` and `after` into one text. A removed file is represented
 * by its path alone.
 */
export function diffBundles(before: string, after: string): string {
  const now = splitBundle(after);
  return [...changedFiles(before, after).map((path) => now.get(path) ?? removedFileLine(path)), BUNDLE_END].join("");
}

/** Applies the changes from {@link diffBundles} to a server's concatenated configuration files. Idempotent. */
export function applyBundleDiff(text: string, changes: string): string {
  const files = new Map([...splitBundle(text), ...splitBundle(changes)]);
  const sorted = [...files].sort(([a], [b]) => (a < b ? -1 : 1));
  return [...sorted.filter(([path, each]) => each !== removedFileLine(path)).map(([, each]) => each), BUNDLE_END].join(
    "",
  );
}

const BUNDLE_END = `${BUNDLE_HEADER_PREFIX}end\n`;

function removedFileLine(path: string): string {
  return `${BUNDLE_HEADER_PREFIX}${path}\n`;
}

/**
 * Extracts one file, including its header, from a server's concatenated configuration files. Empty if there is no such
 * file.
 */
export function fileInBundle(text: string, path: string): string {
  return splitBundle(text).get(path) ?? "";
}

function splitBundle(text: string): Map<string, string> {
  const [, ...sections] = `\n${text}`.split(`\n${BUNDLE_HEADER_PREFIX}`);
  const files = new Map(sections.map((each) => [/^\S*/.exec(each)![0], `${BUNDLE_HEADER_PREFIX}${each}\n`]));
  files.delete("end");
  return files;
}
