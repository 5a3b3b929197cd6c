import type { Samples } from "../tiers/app/samples";
import { type Plan, serversOf } from "../plan/plan";
import { bundle, HEADER } from "../render/bundle";
import { filesOf } from "../render/files";

/** Renders the bundle that each server's configuration push will carry, by server ID. */
export function renderBundles(plan: Plan, samples: Samples): Record<string, string> {
  return Object.fromEntries(serversOf(plan).map((node) => [node.id, bundle(filesOf(plan, node, samples))]));
}

/** The sorted paths of the files that differ between two bundles or exist in only one. */
export function changedFiles(before: string, after: string): string[] {
  const [old, now] = [filesIn(before), filesIn(after)];
  return [...new Set([...old.keys(), ...now.keys()])].filter((path) => old.get(path) !== now.get(path)).sort();
}

/** A bundle of the files that differ between `before` and `after`. A removed file is represented by its path alone. */
export function difference(before: string, after: string): string {
  const now = filesIn(after);
  return [...changedFiles(before, after).map((path) => now.get(path) ?? goneLine(path)), END].join("");
}

/** Applies the result of {@link difference} to a bundle. Applying it twice changes nothing. */
export function patched(text: string, changes: string): string {
  const files = new Map([...filesIn(text), ...filesIn(changes)]);
  const sorted = [...files].sort(([a], [b]) => (a < b ? -1 : 1));
  return [...sorted.filter(([path, each]) => each !== goneLine(path)).map(([, each]) => each), END].join("");
}

const END = `${HEADER}end\n`;

function goneLine(path: string): string {
  return `${HEADER}${path}\n`;
}

/** Extracts one file, including its header, from a bundle. Empty if the bundle has no such file. */
export function fileIn(text: string, path: string): string {
  return filesIn(text).get(path) ?? "";
}

function filesIn(text: string): Map<string, string> {
  const files = new Map<string, string>();
  let path: string | undefined;
  for (const line of text.split("\n")) {
    const header = /^==> (\S+)/.exec(line);
    if (header) path = header[1]!;
    if (path !== undefined && path !== "end") files.set(path, `${files.get(path) ?? ""}${line}\n`);
  }
  return files;
}
