import type { Samples } from "../tiers/app/samples";
import { type Plan, serversOf } from "../plan/plan";
import { bundle, HEADER } from "../render/bundle";
import { filesOf } from "../render/files";

/** What a server's configuration push will carry, by server id. */
export function renderBundles(plan: Plan, samples: Samples): Record<string, string> {
  return Object.fromEntries(serversOf(plan).map((node) => [node.id, bundle(filesOf(plan, node, samples))]));
}

/** Paths of the files that differ between two bundles, or are in one alone; sorted. */
export function changedFiles(before: string, after: string): string[] {
  const [old, now] = [filesIn(before), filesIn(after)];
  return [...new Set([...old.keys(), ...now.keys()])].filter((path) => old.get(path) !== now.get(path)).sort();
}

/** The files of one bundle that differ from another's, as a bundle; of those that it lacks the path alone. */
export function difference(before: string, after: string): string {
  const now = filesIn(after);
  return [...changedFiles(before, after).map((path) => now.get(path) ?? goneLine(path)), END].join("");
}

/** A bundle with such a difference; one that has it already stays as it is. */
export function patched(text: string, changes: string): string {
  const files = new Map([...filesIn(text), ...filesIn(changes)]);
  const sorted = [...files].sort(([a], [b]) => (a < b ? -1 : 1));
  return [...sorted.filter(([path, each]) => each !== goneLine(path)).map(([, each]) => each), END].join("");
}

const END = `${HEADER}end\n`;

function goneLine(path: string): string {
  return `${HEADER}${path}\n`;
}

/** One file's text in a bundle, with its header; empty where it has none of that path. */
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
